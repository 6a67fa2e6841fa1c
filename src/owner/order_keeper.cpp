#include "owner/order_keeper.hpp"

#include <algorithm>
#include <chrono>
#include <fstream>
#include <memory>
#include <utility>

#include "base/running_sha256.hpp"

namespace moshpit {
namespace {

constexpr std::uint64_t rollback_block_size = std::uint64_t{1} << 20;
// A block on a link of 100 kbit/s.
constexpr Duration rollback_block_takes = std::chrono::seconds(90);

// The rollback's checkpoint while it arrives. Unless it is complete and right, nothing is left.
class ArrivingFile {
 public:
  ArrivingFile(const OrderStore& store, const Rollback& rollback)
      : store_(store), rollback_(rollback) {}
  ArrivingFile(const ArrivingFile&) = delete;
  ArrivingFile& operator=(const ArrivingFile&) = delete;
  ~ArrivingFile() {
    if (!writer_) return;
    [[maybe_unused]] const auto removed = files_.remove(draft_);
  }

  BlockQuestion next() const { return {rollback_.order, size_}; }
  bool is_complete() const { return size_ >= rollback_.size; }

  Result<void> add(ByteView block) {
    if (auto opened = open(); !opened) return opened;
    size_ += block.size();
    digest_.add(block);
    return writer_->write(block);
  }

  Result<void> keep() {
    if (digest_.finish() != rollback_.digest || !writer_) {
      return Error(ErrorCode::bad_data, "A peer sent another checkpoint than the owner signed.");
    }
    const auto synced = writer_->sync();
    return synced ? files_.rename(draft_, file_) : synced;
  }

 private:
  Result<void> open() {
    if (writer_) return {};
    const auto place = store_.place_for_rollback(rollback_.order);
    if (!place) return place.error();
    file_ = *place;
    draft_ = draft_name_for(file_);
    auto created = files_.create(draft_);
    if (!created) return created.error();
    writer_ = *std::move(created);
    return {};
  }

  const OrderStore& store_;
  Rollback rollback_;
  SystemFiles files_;
  std::string file_;
  std::string draft_;
  std::unique_ptr<FileSystem::Writer> writer_;
  RunningSha256 digest_;
  std::uint64_t size_ = 0;
};

}  // namespace

OrderKeeper::OrderKeeper(Network& network, OrderStore store, std::function<void()> changed)
    : network_(network),
      store_(std::move(store)),
      changed_(std::move(changed)),
      roster_(network, [this] { return has_rollback(); }) {
  network_.serve(Protocol::rollback, *this);
  network_.on_orders([this] {
    store_orders();
    if (changed_) changed_();
  });
  if (network_.authority()->orders().number > 0) store_orders();  // one folder may lack them
}

OrderKeeper::~OrderKeeper() {
  network_.on_orders({});
  network_.stop_serving(Protocol::rollback);
}

void OrderKeeper::store_orders() {
  const auto saved = store_.save(network_.authority()->signed_orders());
  problem_ = saved ? ""
                   : "This machine forgets the owner's orders when it restarts. " +
                         saved.error().message();
}

bool OrderKeeper::has_rollback() const {
  return store_.find_rollback(network_.authority()->orders().rollback.order).has_value();
}

// One taker at a time, because a home's uplink is slow and one machine can start the run.
Task<Bytes> OrderKeeper::answer(Contact from, Bytes question) {
  const auto asked = decode_block_question(question);
  const Time now = network_.loop().now();
  const bool is_busy = taker_ && taker_ != from.id && now - last_gave_ < rollback_block_takes;
  Bytes block = asked && !is_busy ? read_block(*asked) : Bytes();
  if (block.empty()) co_return block;
  taker_ = from.id;
  last_gave_ = now;
  co_return block;
}

void OrderKeeper::disconnected(const PeerId& peer, LinkEnd /*end*/) {
  if (taker_ == peer) taker_.reset();
}

Bytes OrderKeeper::read_block(const BlockQuestion& asked) const {
  const Rollback& rollback = network_.authority()->orders().rollback;
  const auto name = store_.find_rollback(rollback.order);
  if (!name || asked.rollback != rollback.order || asked.offset >= rollback.size) return {};
  std::string block(std::min(rollback_block_size, rollback.size - asked.offset), '\0');
  std::ifstream file(*name, std::ios::binary);
  file.seekg(static_cast<std::streamoff>(asked.offset));
  file.read(block.data(), static_cast<std::streamsize>(block.size()));
  return file ? to_bytes(block) : Bytes();
}

Task<bool> OrderKeeper::fetch_rollback() {
  const Rollback rollback = network_.authority()->orders().rollback;
  for (const Contact& source : network_.connected_peers()) {
    if (has_rollback()) break;
    co_await fetch_from(source, rollback);
  }
  co_return has_rollback();
}

Task<bool> OrderKeeper::fetch_from(Contact source, Rollback rollback) {
  ArrivingFile file(store_, rollback);
  Result<void> done;
  while (done && !file.is_complete()) {
    const Time deadline = network_.loop().now() + rollback_block_takes;
    const Bytes question = encode(file.next());
    const auto block = co_await network_.ask(source, Protocol::rollback, question, deadline);
    if (!block || block->empty()) co_return false;
    done = file.add(*block);
  }
  if (done) done = file.keep();
  problem_ = done ? "" : done.error().message();
  co_return done.ok();
}

}  // namespace moshpit
