// FollowerShare: mixes a follower's work into its sponsor's contributions. Pure.
//
// Each change is spread over as much time as it took, so that no step gets a change of many periods
// at once. Old work is worth less: that of n periods has 1 / sqrt(n) of a member's weight.
#pragma once

#include <cstddef>
#include <vector>

#include "base/follower_work.hpp"
#include "moshpit/peer.hpp"

namespace moshpit {

class FollowerShare {
 public:
  explicit FollowerShare(const RunPlan& plan);

  void add(const FollowerWork& work) { pending_.push_back({work}); }
  void clear() { pending_.clear(); }
  // `since`: the fragment's previous step.
  void mix_into(StepRequest& request, Duration since);

 private:
  struct Pending {
    FollowerWork work;
    double left = 1;
  };

  void mix(const FollowerWork& work, double part, double its_weight, StepRequest& request) const;

  std::vector<std::vector<std::size_t>> tensor_starts_;
  double weight_limit_;
  std::vector<Pending> pending_;
};

}  // namespace moshpit
