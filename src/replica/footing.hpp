// Footing: whether a peer's replica is still that of the members of an auto run. Pure.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>

#include "moshpit/peer.hpp"

namespace moshpit {

class Footing {
 public:
  // Returns whether the step's result is that of most of its members.
  bool step_ended(const StepReport& report) {
    const auto has_majority = [](const RoundReport& round) {
      return 2 * round.view.count() > round.members.size();
    };
    const auto has_lost_it = [&](const RoundReport& round) {
      return !round.members.empty() && !has_majority(round);
    };
    const bool is_common = std::ranges::any_of(report.rounds, has_majority) &&
                           std::ranges::none_of(report.rounds, has_lost_it);
    step_ = std::max(step_, report.step);
    if (is_common) common_step_ = std::max(common_step_, report.step);
    if (is_common) members_ = report.rounds.back().members.size();
    if (!is_common) apart_from_ = std::min(report.step, apart_from_.value_or(report.step));
    if (apart_from_ < common_step_) apart_from_.reset();
    return is_common;
  }

  void note(const RunState& replica) {
    step_ = std::max(step_, replica.step);
    work_ = replica.work;
  }

  // Whether the members may have made steps before this one that the replica lacks.
  bool is_in_doubt(std::uint64_t step) const { return apart_from_ || step > step_ + 1; }
  std::uint64_t steps_apart() const { return apart_from_ ? step_ + 1 - *apart_from_ : 0; }
  double work() const { return work_; }
  // Of the latest common step.
  std::size_t members() const { return members_; }

 private:
  std::uint64_t step_ = 0;
  std::uint64_t common_step_ = 0;
  std::optional<std::uint64_t> apart_from_;  // the first step without most members
  double work_ = 0;
  std::size_t members_ = 0;
};

}  // namespace moshpit
