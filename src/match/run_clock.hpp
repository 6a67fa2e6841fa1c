// RunClock: the newest step of the run that this peer knows of. A run that has come to its last
// step is over, so one wrong message must not take it there: what others say is measured by the
// step that this peer has come to itself, or that two peers have told of. A pure machine.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>

#include "moshpit/ids.hpp"
#include "moshpit/time.hpp"

namespace moshpit {

class RunClock {
 public:
  std::uint64_t newest() const { return newest_; }

  // The run has surely come to the step: this peer begins it, or joined at it.
  void come_to(std::uint64_t step) { sure_step_ = std::max(sure_step_, step); }

  // Auto mode makes a small jump's steps within seconds.
  void expect_frequent_steps() { small_jump_ = 16 * small_jump; }

  // A run that is ended early jumps to this step, however far that is.
  void expect_end_at(std::uint64_t step) { end_ = step; }

  // True if the step is newer than all before.
  bool advance(std::uint64_t step) {
    if (step <= newest_) return false;
    newest_ = step;
    return true;
  }

  // Whether one peer's word is not enough. Measured from what others have said, many small jumps
  // would make a large one. What is known already comes back from everybody who was told.
  bool is_far(std::uint64_t step) const {
    return step > std::max(sure_step_ + small_jump_, newest_);
  }

  // Whether a step that is far is believed all the same: a second peer tells of one as far, or the
  // same one goes on from there, as one that made many steps alone and is back. Unless nobody else
  // is there to tell: this peer has links to so many.
  bool is_seconded(const PeerId& from, std::uint64_t step, Time now, std::size_t links) {
    const auto before = far_step_;
    const bool as_far = before && step <= before->step + small_jump_;
    const bool goes_on = as_far && before->teller == from && step >= before->step;
    far_step_ = FarStep{from, step, goes_on ? before->since : now};
    if (as_far && before->teller != from) {
      come_to(std::min(step, before->step));
      return true;
    }
    const bool is_the_end = step >= end_ && step < end_ + furthest_jump;
    if (step >= newest_ + furthest_jump && !is_the_end) return false;
    return links < 2 || now - far_step_->since >= keeps_to_it;
  }

 private:
  // Steps by which the run may be ahead of a peer that was asleep, on one peer's word: a fortnight
  // of steps of a second. A larger number is garbage, and would end every run if it spread.
  static constexpr std::uint64_t furthest_jump = 1'000'000;
  // So many are believed on one peer's word; more if it keeps to it for so long.
  static constexpr std::uint64_t small_jump = 64;
  static constexpr Duration keeps_to_it = std::chrono::seconds(10);

  // The last word of a step far ahead.
  struct FarStep {
    PeerId teller;
    std::uint64_t step;
    Time since;
  };

  std::uint64_t small_jump_ = small_jump;
  std::uint64_t newest_ = 0;
  std::uint64_t sure_step_ = 0;
  std::uint64_t end_ = 0;
  std::optional<FarStep> far_step_;
};

}  // namespace moshpit
