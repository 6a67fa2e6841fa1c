// OwnerBoard: the OwnerStatus of a peer, written by the loop and read by any thread.
#pragma once

#include <condition_variable>
#include <mutex>
#include <utility>

#include "moshpit/peer.hpp"

namespace moshpit {

class OwnerBoard {
 public:
  // A peer that has left keeps its last status, and any peer its first dismissal.
  void post(OwnerStatus status) {
    const std::lock_guard lock(mutex_);
    if (!is_closed_ && !status_.dismissal) status_ = std::move(status);
    changed_.notify_all();
  }

  void close() {
    const std::lock_guard lock(mutex_);
    is_closed_ = true;
    changed_.notify_all();
  }

  OwnerStatus status() const {
    const std::lock_guard lock(mutex_);
    return status_;
  }

  bool wait_while_paused(Duration timeout) const {
    std::unique_lock lock(mutex_);
    return !changed_.wait_for(lock, timeout, [this] { return !status_.is_paused || is_closed_; });
  }

 private:
  mutable std::mutex mutex_;
  mutable std::condition_variable changed_;
  OwnerStatus status_;
  bool is_closed_ = false;
};

}  // namespace moshpit
