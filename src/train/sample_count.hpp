// SampleCount: the samples that all peers together have trained on, as one peer estimates them.
// Each period tells the total until its beginning. Since then, this peer's samples are known, and
// the others' are extrapolated. A lone peer's count is exact, and no count falls. Pure.
#pragma once

#include <cstdint>
#include <optional>

#include "base/provenance.hpp"
#include "moshpit/throughput.hpp"
#include "moshpit/time.hpp"

namespace moshpit {

class SampleCount {
 public:
  void batch_ended(double samples, Time now);
  // Of the averaging steps of one fragment. `work` is that of its lineage after the step, and
  // `is_shared` says whether other peers were in it.
  void turn_begins(Time now) { begun_ = {own_, now}; }
  void turn_ended(const Review& review, double work, bool is_shared);
  // The peer has loaded a state that was trained on so many samples.
  void restart(double work);

  double value() const { return value_; }
  // Never, for a goal of 0.
  bool has_reached(std::uint64_t goal) const;
  // The seconds that the fleet needs until then, once they are known.
  std::optional<double> seconds_until(std::uint64_t goal) const;
  Throughput throughput() const;

 private:
  struct Moment {
    double own = 0;
    std::optional<Time> time{};
  };
  struct Sums {
    double of_fleet = 0;
    double of_fastest = 0;

    void add(double kept, double fleet, double fastest);
    double ratio() const { return of_fastest > 0 ? of_fleet / of_fastest : 1; }
  };

  double value_ = 0;
  double own_ = 0;
  Moment begun_;     // the latest turn
  Moment known_at_;  // the latest one that has ended
  double known_ = 0;
  // Samples a second.
  double own_rate_ = 0;
  double others_rate_ = 0;
  double latest_others_rate_ = 0;
  double period_ = 0;  // seconds
  Sums recent_;
  Sums overall_;
};

}  // namespace moshpit
