#include "net/tunnels.hpp"

#include <algorithm>
#include <string>
#include <vector>

#include "net/tunnel_cipher.hpp"

namespace moshpit {
namespace {

// Bulk bytes of one peer in flight through one helper, which may have to hold them all. That is
// 330 Mbit/s at a round trip of 100 ms.
constexpr std::size_t relay_budget = std::size_t{4} << 20;

// More than a peer has links.
constexpr std::size_t closed_tunnels_kept = 1024;

Bytes tunnel_name(std::uint64_t number, const PeerId& self, const PeerId& peer, Role role) {
  Bytes name = to_bytes("moshpit tunnel, version 3:");
  append_little_endian(name, number);
  append(name, (role == Role::dialler ? self : peer).bytes);
  append(name, (role == Role::dialler ? peer : self).bytes);
  return name;
}

}  // namespace

// One end of a tunnel, as a Link. It hands out no frame before the other end has proved its key.
class Tunnels::End final : public Link {
 public:
  End(Tunnels& owner, Key key, Role role)
      : owner_(&owner),
        loop_(owner.network_.loop()),
        key_(std::move(key)),
        name_(tunnel_name(key_.second, owner.network_.id(), key_.first, role)),
        cipher_(owner.network_.credentials(), name_, role, owner.network_.transport().new_secret()),
        arrived_(loop_),
        moved_(loop_) {
    for (const PeerId& helper : owner.helpers_) tunnel_.route_up(helper);
    if (role == Role::dialler) tunnel_.send(cipher_.opening(), false);
  }
  End(const End&) = delete;
  End& operator=(const End&) = delete;

  ~End() override {
    if (owner_ == nullptr) return;
    tunnel_.close();
    flush();
    owner_->forget(key_);
  }

  void detach() {
    owner_ = nullptr;
    flush();
  }

  void route(const PeerId& helper, bool is_up) {
    if (has_ended_) return;
    is_up ? tunnel_.route_up(helper) : tunnel_.route_down(helper);
    flush();
  }

  void hear(const PeerId& helper, const RelayHeader& header, Bytes payload) {
    if (has_ended_) return;
    last_moved_ = loop_.now();
    tunnel_.receive(helper, header, std::move(payload));
    flush();
    arrived_.set();
  }

  const Tunnel& tunnel() const { return tunnel_; }
  const PeerId& peer() const override { return key_.first; }
  const Bytes& binding() const override { return is_bound() ? cipher_.binding() : name_; }
  bool is_bound() const override { return cipher_.is_ready(); }
  std::string remote() const override { return "a helper"; }
  Path path() const override { return Path::relayed; }
  void set_frame_limit(std::size_t bytes) override { frame_limit_ = bytes; }
  std::size_t backlog() const override { return tunnel_.unsent(); }
  std::optional<std::size_t> on_its_way() override { return tunnel_.unacknowledged(); }
  Time last_moved() const override { return last_moved_; }
  bool reads_slowly() const override { return tunnel_.is_inside_a_frame(); }

  void send(Frame frame, Priority priority) override {
    if (has_ended_) return;
    unsealed_.emplace_back(std::move(frame).joined(), priority == Priority::bulk);
    flush();
  }

  Task<bool> bind() override {
    flush();
    while (!is_bound()) {
      const auto frame = co_await next_frame();
      if (!frame || !take_handshake(*frame)) co_return false;
    }
    co_return true;
  }

  Task<std::optional<Bytes>> receive() override {
    if (!is_bound()) {
      const bool has_keys = co_await bind();
      if (!has_keys) co_return std::nullopt;
    }
    auto frame = co_await next_frame();
    if (!frame) co_return std::nullopt;
    co_return opened(*std::move(frame));
  }

  Task<bool> drained(std::size_t bytes, Time deadline) override {
    while (!has_ended_ && backlog() > bytes && loop_.now() < deadline) {
      moved_.reset();
      co_await moved_.wait_until(deadline);
    }
    co_return !has_ended_ && backlog() <= bytes;
  }

 private:
  Task<std::optional<Bytes>> next_frame() {
    while (owner_ != nullptr) {
      auto frame = tunnel_.next_frame();
      if (frame && frame->size() > frame_limit_ + SealedFrame::overhead) break;
      if (frame || has_ended_) co_return frame;
      arrived_.reset();
      co_await arrived_.wait();  // no deadline: the conversation ends a silent link
    }
    co_return std::nullopt;
  }

  bool take_handshake(ByteView frame) {
    const auto reply = cipher_.take_handshake(frame, peer());
    if (!reply) owner_->has_seen_damage_ = true;
    if (reply && !reply->empty()) tunnel_.send(*reply, false);
    flush();
    return reply.has_value();
  }

  std::optional<Bytes> opened(Bytes frame) {
    auto plain = cipher_.open(std::move(frame));
    if (!plain) owner_->has_seen_damage_ = true;
    return plain;
  }

  // A packet for a helper whose link is closing is lost, and is sent again when that has closed.
  void flush() {
    for (; cipher_.is_ready() && !unsealed_.empty(); unsealed_.pop_front()) {
      auto& [frame, is_bulk] = unsealed_.front();
      tunnel_.send(cipher_.seal(std::move(frame), is_bulk), is_bulk);
    }
    if (owner_ != nullptr) {
      for (Tunnel::Packet& packet : tunnel_.take_packets(owner_->window_of(tunnel_))) {
        packet.header.peer = peer();
        packet.header.tunnel = key_.second;
        Frame frame({}, std::move(packet.payload));
        append_relay_header(frame.end(), packet.header);
        const bool is_bulk = packet.header.kind == RelayKind::bulk;
        owner_->network_.tell(packet.helper, Protocol::relay, std::move(frame),
                              is_bulk ? Priority::bulk : Priority::control);
      }
    }
    has_ended_ = has_ended_ || owner_ == nullptr || tunnel_.has_ended();
    if (has_ended_) arrived_.set();
    moved_.set();
  }

  Tunnels* owner_;
  Loop& loop_;
  Key key_;
  Bytes name_;
  TunnelCipher cipher_;
  std::deque<std::pair<Bytes, bool>> unsealed_;  // until the other end has proved its key
  Tunnel tunnel_;
  std::size_t frame_limit_ = std::size_t{64} << 10;
  bool has_ended_ = false;
  Time last_moved_{};
  Event arrived_;
  Event moved_;
};

Tunnels::Tunnels(Network& network) : network_(network), new_helper_(network.loop()) {
  network_.serve(Protocol::relay, *this);
  network_.use_detour([this](const PeerId& peer) {
    return open({peer, network_.loop().random().next()}, Role::dialler);
  });
}

Tunnels::~Tunnels() {
  network_.use_detour({});
  network_.stop_serving(Protocol::relay);
  for (const auto& [key, end] : ends_) end->detach();
}

std::unique_ptr<Link> Tunnels::open(const Key& key, Role role) {
  auto end = std::make_unique<End>(*this, key, role);
  ends_[key] = end.get();
  return end;
}

void Tunnels::forget(const Key& key) {
  ends_.erase(key);
  closed_.push_back(key);
  if (closed_.size() > closed_tunnels_kept) closed_.pop_front();
}

// An equal share of the budget among the busy tunnels, as far as the others have left it free. One
// segment is always allowed, or no acknowledgement would come to open the window again.
std::size_t Tunnels::window_of(const Tunnel& tunnel) const {
  if (!tunnel.has_bulk()) return 1;
  const auto budget =
      static_cast<std::size_t>(static_cast<double>(relay_budget) / network_.bulk_weight());
  std::size_t busy = 1;
  std::size_t taken = 0;
  for (const auto& [key, end] : ends_) {
    if (&end->tunnel() == &tunnel || !end->tunnel().has_bulk()) continue;
    ++busy;
    taken += end->tunnel().in_flight();
  }
  return std::max<std::size_t>(1, std::min(budget / busy, budget - std::min(budget, taken)));
}

Task<Bytes> Tunnels::answer(Contact /*from*/, Bytes /*question*/) { co_return Bytes(); }

void Tunnels::hear(const PeerId& from, Bytes message) {
  const auto header = decode_relay_header(message);
  if (!header || !helpers_.contains(from)) return;
  if (header->kind == RelayKind::route_up || header->kind == RelayKind::route_down) {
    for (auto entry = ends_.lower_bound({header->peer, 0});
         entry != ends_.end() && entry->first.first == header->peer; ++entry) {
      entry->second->route(from, header->kind == RelayKind::route_up);
    }
    return;
  }
  const Key key{header->peer, header->tunnel};
  const bool opens = header->kind == RelayKind::control && header->control == 0;
  if (opens && !ends_.contains(key) && std::ranges::find(closed_, key) == closed_.end()) {
    network_.accept(open(key, Role::acceptor));
  }
  const auto entry = ends_.find(key);
  if (entry == ends_.end()) return;
  message.resize(message.size() - relay_header_size);
  entry->second->hear(from, *header, std::move(message));
}

void Tunnels::connected(const PeerId& peer) {
  if (!network_.is_helper(peer)) return;
  helpers_.insert(peer);
  new_helper_.set();
  for (const auto& [key, end] : ends_) end->route(peer, true);
}

void Tunnels::disconnected(const PeerId& peer, LinkEnd /*end*/) {
  if (helpers_.erase(peer) == 0) return;
  for (const auto& [key, end] : ends_) end->route(peer, false);
}

}  // namespace moshpit
