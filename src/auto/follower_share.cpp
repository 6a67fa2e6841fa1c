#include "auto/follower_share.hpp"

#include <algorithm>
#include <cmath>

namespace moshpit {

void FollowerShare::mix_into(StepRequest& request, Packed& change, Duration since) {
  for (Pending& one : pending_) {
    if (one.work.fragment != request.fragment) continue;
    const double part = std::min(one.left, seconds(since) / seconds(one.work.took));
    one.left -= part;
    const double freshness = std::sqrt(std::min(1.0, seconds(since) / seconds(one.work.took)));
    const double its_weight = freshness * part * one.work.samples;
    if (its_weight <= 0) continue;
    const double weight = request.weight + its_weight;
    mix_packed(shapes_.chunks(request.fragment), change, request.weight / weight, one.work.change,
               one.work.scale * part * its_weight / weight, seed_);
    request.weight = std::min(weight, weight_limit_);
  }
  std::erase_if(pending_, [](const Pending& one) { return one.left <= 0; });
}

}  // namespace moshpit
