#include "auto/follower_share.hpp"

#include <algorithm>
#include <array>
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
    mix(one.work, one.work.scale * part * its_weight / weight, request.weight / weight, change);
    request.weight = std::min(weight, weight_limit_);
  }
  std::erase_if(pending_, [](const Pending& one) { return one.left <= 0; });
}

void FollowerShare::mix(const FollowerWork& work, double of_follower, double of_own,
                        Packed& change) {
  for (std::size_t i = 0; i < change.chunks.size(); ++i) {
    PackedChunk& own = change.chunks[i];
    const PackedChunk& theirs = work.change.chunks[i];
    const std::array both{WeightedChunk{own.codec, own.bytes.view(), of_own},
                          WeightedChunk{theirs.codec, theirs.bytes.view(), of_follower}};
    own = reduce(shapes_.chunks(work.fragment)[i], both, {own.codec, ++seed_});
  }
}

}  // namespace moshpit
