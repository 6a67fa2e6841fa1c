// Digester: hashes the states that a peer offers, on another thread. SHA-256 takes one to
// three seconds a gigabyte, many times as long as all else for which training stands still in a
// step (docs/decisions/042-training-does-not-wait-for-digests.md).
//
// States are handed on in the order in which they came, and the newest one always; one that still
// waits when a newer one comes is passed over. Any thread may call.
#pragma once

#include <condition_variable>
#include <cstdint>
#include <functional>
#include <mutex>
#include <optional>
#include <stop_token>
#include <utility>

#include "moshpit/peer.hpp"
#include "train/hashed_state.hpp"

namespace moshpit {

class Digester {
 public:
  using HandOn = std::function<void(std::uint64_t step, HashedState state)>;

  using Work = std::function<void(const std::stop_token&)>;
  // Lets another thread do it, after what that was given before; false if there is none.
  using Delegate = std::function<bool(Work)>;

  // `hand_on` is called by whichever thread has hashed, one at a time. What is not through when the
  // other thread is stopped is given up. Requires: that thread ends before this does.
  Digester(Delegate delegate, HandOn hand_on)
      : delegate_(std::move(delegate)), hand_on_(std::move(hand_on)) {}

  // Returns at once, or where that is as quick, with the state handed on.
  void take(RunState state);
  // Until all that was taken is handed on or passed over.
  void wait();

 private:
  void work(const std::stop_token& stop);
  std::optional<RunState> next();

  Delegate delegate_;
  HandOn hand_on_;
  std::mutex mutex_;
  std::condition_variable rests_;
  std::optional<RunState> waiting_;
  bool works_ = false;  // some thread does, and takes what waits next
};

}  // namespace moshpit
