#include "train/follower_share.hpp"

#include <algorithm>
#include <cmath>

#include "base/tensor_starts.hpp"
#include "codec/by_tensor.hpp"

namespace moshpit {

FollowerShare::FollowerShare(const RunPlan& plan)
    : tensor_starts_(tensor_starts_of_changes(plan)), weight_limit_(plan.weight_limit) {}

void FollowerShare::mix_into(StepRequest& request, Duration since) {
  for (Pending& one : pending_) {
    if (one.work.fragment != request.fragment) continue;
    const double part = std::min(one.left, seconds(since) / seconds(one.work.took));
    one.left -= part;
    const double freshness = std::sqrt(std::min(1.0, seconds(since) / seconds(one.work.took)));
    const double weight = freshness * part * one.work.samples;
    if (weight > 0) mix(one.work, part, weight, request);
  }
  std::erase_if(pending_, [](const Pending& one) { return one.left <= 0; });
}

void FollowerShare::mix(const FollowerWork& work, double part, double its_weight,
                        StepRequest& request) const {
  const double weight = request.weight + its_weight;
  const auto of_own = static_cast<float>(request.weight / weight);
  const auto of_follower = static_cast<float>(part) * (1 - of_own);
  request.values = Values::written(request.values.size(), {}, [&](std::span<float> out) {
    for (const FollowerWork::Piece& piece : work.pieces) {
      const std::span<float> mixed = out.subspan(piece.range.begin, piece.range.size());
      decode({tensor_starts_.at(work.fragment), piece.range.begin}, Codec::int1,
             piece.change.view(), mixed);
      std::ranges::transform(
          mixed, request.values.part(piece.range.begin, mixed.size()), mixed.begin(),
          [=](float theirs, float own) { return of_follower * theirs + of_own * own; });
    }
  });
  request.weight = std::min(weight, weight_limit_);
}

}  // namespace moshpit
