// Bell: wakes one waiting thread. A ring is kept until that thread has heard it. Any thread.
#pragma once

#include <condition_variable>
#include <mutex>

#include "moshpit/time.hpp"

namespace moshpit {

class Bell {
 public:
  void ring() {
    const std::scoped_lock lock(mutex_);
    has_rung_ = true;
    rung_.notify_one();
  }

  void wait_for(Duration timeout) {
    std::unique_lock lock(mutex_);
    rung_.wait_for(lock, timeout, [this] { return has_rung_; });
    has_rung_ = false;
  }

 private:
  std::mutex mutex_;
  std::condition_variable rung_;
  bool has_rung_ = false;
};

}  // namespace moshpit
