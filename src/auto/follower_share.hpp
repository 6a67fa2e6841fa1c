// FollowerShare: mixes a follower's work into its sponsor's contributions. Pure.
//
// Each change is spread over as much time as it took, so that no step gets a change of many periods
// at once. Old work is worth less: that of n periods has 1 / sqrt(n) of a member's weight.
#pragma once

#include <cstdint>
#include <vector>

#include "auto/fragment_shapes.hpp"
#include "base/follower_work.hpp"
#include "moshpit/peer.hpp"

namespace moshpit {

class FollowerShare {
 public:
  // The shapes outlive it.
  FollowerShare(const FragmentShapes& shapes, double weight_limit)
      : shapes_(shapes), weight_limit_(weight_limit) {}

  void add(const FollowerWork& work) { pending_.push_back({work}); }
  void clear() { pending_.clear(); }
  // Changes the request's weight and its change. `since`: the fragment's previous step.
  void mix_into(StepRequest& request, Packed& change, Duration since);

 private:
  struct Pending {
    FollowerWork work;
    double left = 1;
  };

  const FragmentShapes& shapes_;
  double weight_limit_;
  std::vector<Pending> pending_;
  std::uint32_t seed_ = 0;  // gives each mixture another rotation
};

}  // namespace moshpit
