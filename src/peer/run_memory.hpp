// RunMemory: what a meeting point knows of the runs that were there before. A pure machine.
//
// An errand is a digest of the plan that a machine came with (CheckIn::errand).
#pragma once

#include <cstddef>
#include <cstdint>
#include <set>

#include "wire/meeting_messages.hpp"

namespace moshpit {

class RunMemory {
 public:
  // `others`: the members that the meeting point had before this check-in.
  void saw_member(const CheckIn& said, std::size_t others, bool is_new);

  // Why a candidate may not start a run. `supporters` includes it.
  StartBar bar_to(const CheckIn& candidate, std::size_t supporters) const;

 private:
  std::set<std::uint64_t> completed_;
  std::set<std::uint64_t> latest_;  // the errands of the latest run's members
  std::size_t size_ = 0;            // the most that it had at once
};

}  // namespace moshpit
