#include "train/digester.hpp"

namespace moshpit {
namespace {

// Elements: fewer are hashed within a millisecond.
constexpr std::size_t worth_a_thread = 64 * 1024;

}  // namespace

void Digester::take(RunState state) {
  const bool is_long = state.values.size() >= worth_a_thread;
  std::unique_lock lock(mutex_);
  waiting_ = std::move(state);
  if (std::exchange(works_, true)) return;
  if (is_long && delegate_(std::bind_front(&Digester::work, this))) return;
  lock.unlock();
  work({});
}

void Digester::wait() {
  std::unique_lock lock(mutex_);
  rests_.wait(lock, [this] { return !works_; });
}

void Digester::work(const std::stop_token& stop) {
  while (auto state = next()) {
    auto hashed = HashedState::unless_stopped(std::move(state->values), stop);
    if (hashed) hand_on_(state->step, *std::move(hashed));
  }
}

std::optional<RunState> Digester::next() {
  const std::lock_guard lock(mutex_);
  works_ = waiting_.has_value();
  if (!works_) rests_.notify_all();
  return std::exchange(waiting_, std::nullopt);
}

}  // namespace moshpit
