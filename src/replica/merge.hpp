// ReplicaMerge: the extra round in which a group makes its replicas equal. Without a common
// anchor, which only auto mode keeps, it averages the whole state. One thread: the loop's.
#pragma once

#include <cstdint>
#include <span>
#include <vector>

#include "average/admission.hpp"
#include "average/averager.hpp"
#include "replica/merge_terms.hpp"

namespace moshpit {

class ReplicaMerge {
 public:
  // Requires: admission.needs_group_again().
  ReplicaMerge(Loop& loop, Averager& averager, const RunPlan& plan, std::uint32_t fragment,
               Admission& admission);

  // `anchors`: as in merge_terms(). Gives the result to the admission, and returns the bytes of
  // whole weights that this peer has received.
  Task<std::uint64_t> run(std::span<const StepAnchor> anchors);

 private:
  Task<std::uint64_t> average_whole();
  Task<WeightedVector> difference(const MergeTerms& terms, const Values& anchor);
  Task<Values> sum(const Values& base, const Packed& mean);
  Task<std::uint64_t> hand_on(const MergeTerms& terms, Values merged, double work);

  Loop& loop_;
  Averager& averager_;
  const RunPlan& plan_;
  std::uint32_t fragment_;
  Admission& admission_;
  Group group_;
  std::vector<std::size_t> tensor_starts_;
};

}  // namespace moshpit
