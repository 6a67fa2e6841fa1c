#include "models/data/feed.hpp"

#include <span>
#include <utility>

namespace moshpit {

Feed::Feed(const Examples& examples, Shard shard, std::uint64_t seed)
    : examples_(examples), shard_(std::move(shard)), views_(seed) {}

void Feed::reshuffle(std::uint64_t seed) {
  coming_ = {};
  coming_count_ = 0;
  ahead_.clear();
  shard_.reshuffle(seed);
  views_ = Random(seed).fork();
}

const Batch& Feed::next(std::size_t count) {
  if (examples_.files.empty()) {
    shard_.next(examples_, count, batch_, &views_);
    return batch_;
  }
  // Of a batch of another size than was expected the examples come all the same, read once more.
  if (coming_.valid()) batch_ = coming_.get();
  const std::size_t next = examples_.read_alone ? 0 : count;
  if (std::exchange(coming_count_, next) != count) batch_ = read(count);
  ahead_.erase(ahead_.begin(), ahead_.begin() + static_cast<std::ptrdiff_t>(count));
  if (next > 0) coming_ = std::async(std::launch::async, [this, next] { return read(next); });
  return batch_;
}

Batch Feed::read(std::size_t count) {
  while (ahead_.size() < count) ahead_.push_back(shard_.next_index());
  Batch batch;
  gather(examples_, std::span(ahead_).first(count), batch, &views_);
  return batch;
}

}  // namespace moshpit
