// The round in which sides that were apart merge a fragment's anchors. common_anchors.hpp decides.
// One thread: the loop's.
#pragma once

#include <cstddef>
#include <vector>

#include "average/averager.hpp"
#include "replica/common_anchors.hpp"

namespace moshpit {

struct AnchorMerge {
  Group group;
  MergeTerms terms;
  Values anchor;  // this member's present one
  std::vector<std::size_t> tensor_starts;
};

struct MergedAnchor {
  RoundReport report;
  Values anchor{};  // the base plus the mean of the sides' differences; empty if the round failed
};

Task<MergedAnchor> merge_anchors(Averager& averager, Loop& loop, AnchorMerge merge);

}  // namespace moshpit
