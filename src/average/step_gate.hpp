// StepGate: lets an averaging step begin when no other is under way, or beside one that has nothing
// left to do but its all-reduce. One thread: the loop's.
#pragma once

#include <cstddef>

#include "loop/event.hpp"
#include "loop/task.hpp"

namespace moshpit {

class StepGate {
 public:
  explicit StepGate(Loop& loop) : changed_(loop) {}

  bool is_busy() const { return under_way_ > 0; }
  bool is_open() const { return !is_busy() || admits_next_; }

  Task<> until_open() {
    while (!is_open()) {
      changed_.reset();
      co_await changed_.wait();  // every step ends by its own deadlines
    }
  }

  void enter() {
    ++under_way_;
    close();
  }
  void close() { admits_next_ = false; }
  void admit_next() {
    admits_next_ = true;
    changed_.set();
  }
  void leave() {
    --under_way_;
    changed_.set();
  }

 private:
  Event changed_;
  std::size_t under_way_ = 0;
  bool admits_next_ = false;
};

}  // namespace moshpit
