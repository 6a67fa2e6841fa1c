// StepOrder: makes steps that overlap end in the order in which they began. One thread: the loop's.
#pragma once

#include <cstdint>
#include <set>

#include "loop/event.hpp"
#include "loop/task.hpp"

namespace moshpit {

class StepOrder {
 public:
  // A step is under way for as long as this lives.
  class Entry {
   public:
    Entry(StepOrder& order, std::uint64_t step) : order_(order), step_(step) {
      order.under_way_.insert(step);
    }
    Entry(const Entry&) = delete;
    Entry& operator=(const Entry&) = delete;
    ~Entry() {
      order_.under_way_.erase(step_);
      order_.changed_.set();
    }

   private:
    StepOrder& order_;
    std::uint64_t step_;
  };

  explicit StepOrder(Loop& loop) : changed_(loop) {}

  Task<> until_oldest(std::uint64_t step) {
    while (!under_way_.empty() && *under_way_.begin() < step) {
      changed_.reset();
      co_await changed_.wait();  // every step ends by its own deadlines
    }
  }

 private:
  Event changed_;
  std::set<std::uint64_t> under_way_;
};

}  // namespace moshpit
