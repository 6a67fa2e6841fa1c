// GoodputClock: a Trainer's TimeUse. What is not measured is training. One thread: the caller's.
#pragma once

#include <algorithm>
#include <optional>

#include "loop/real_loop.hpp"
#include "moshpit/goodput.hpp"

namespace moshpit {

class GoodputClock {
 public:
  void add(TimeUse::Kind kind, Duration duration) {
    if (!ended_) measured_.seconds.at(kind) += std::max(0.0, seconds(duration));
  }

  // Time that is added within the function does not count twice.
  template <class Function>
  void measure(TimeUse::Kind kind, const Function& function) {
    const Time began = RealLoop::now();
    const double before = measured_.total();
    function();
    add(kind, RealLoop::now() - began - from_seconds(measured_.total() - before));
  }

  // The time within the function is left out altogether.
  template <class Function>
  void skip(const Function& function) {
    const Time began = RealLoop::now();
    function();
    if (!ended_) began_ += RealLoop::now() - began;
  }

  void stop() { ended_ = ended_.value_or(RealLoop::now()); }

  // `lost`: the share of the batches whose work was thrown away.
  TimeUse use(double lost) const {
    TimeUse use = measured_;
    double& training = use.seconds[TimeUse::training];
    training += std::max(0.0, seconds(ended_.value_or(RealLoop::now()) - began_) - use.total());
    use.seconds[TimeUse::dropped] = training * std::min(lost, 1.0);
    training -= use.seconds[TimeUse::dropped];
    return use;
  }

 private:
  Time began_ = RealLoop::now();
  std::optional<Time> ended_;
  TimeUse measured_;
};

}  // namespace moshpit
