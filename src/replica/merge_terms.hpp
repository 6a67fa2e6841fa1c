// The terms on which sides that were apart merge a fragment: each takes its difference from the
// newest anchor that all have had, and they average these as one packed change. Pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include "replica/history.hpp"

namespace moshpit {

struct MergeTerms {
  StepAnchor base;
  double weight = 0;  // of this member's difference from it
  Codec codec = Codec::int4;
  bool has_base = true;  // otherwise this member has no weight, and cannot use the round's result
  // A member with the base, and those without, to which it sends the merged anchor. Or nobody.
  std::vector<std::size_t> handed_on{};
};

// All members agree on whether there are any. `own` begins with this member's present anchor.
// A member that has joined a side later lacks the base, and does not keep the sides from merging.
std::optional<MergeTerms> merge_terms(std::span<const Provenance> members,
                                      std::span<const StepAnchor> own, std::uint32_t fragments);

}  // namespace moshpit
