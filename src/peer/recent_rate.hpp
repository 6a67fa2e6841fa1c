// RecentRate: by how much a total has lately grown in a second, from readings of it. Pure.
#pragma once

#include <deque>

#include "moshpit/time.hpp"

namespace moshpit {

class RecentRate {
 public:
  // The rate is to cover at least `span`, or all readings if they are younger.
  void read(double total, Duration span, Time now) {
    readings_.push_back({total, now});
    while (readings_.size() > 2 && readings_[1].time + span <= now) readings_.pop_front();
    span_ = span;
  }

  // 0 if there has been no reading for a whole span.
  double per_second(Time now) const {
    if (readings_.empty() || now - readings_.back().time > span_) return 0;
    const double elapsed = seconds(readings_.back().time - readings_.front().time);
    return elapsed > 0 ? (readings_.back().total - readings_.front().total) / elapsed : 0;
  }

 private:
  struct Reading {
    double total = 0;
    Time time;
  };
  std::deque<Reading> readings_;
  Duration span_{0};
};

}  // namespace moshpit
