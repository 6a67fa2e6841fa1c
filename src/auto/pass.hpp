// Pass: what the training side does to one fragment of the weights W. OwnChange decides on it, and
// the CPU (host_pass.hpp) or a GPU (device_passes.hpp) carries it out. Pure.
//
// If the anchor has moved, it first applies that, in each bundle of stretches:
//
//   moved  = sum(means) + (anchor - base)
//   pulled = -sum(pull * sent) over what was taken
//   share  = clamp(mean_pull * <anchor - moved - W, pulled> / <pulled, pulled>, 0, 1), or 1
//   rest   = share * pulled + (beyond + share * beyond_per_share) * moved
//   W     += moved + rest
//
// Then it measures W - anchor, and packs that less what is under way. Where a drift is corrected
// (drift.hpp), it restores W before all this, and takes the advance off again at the end.
#pragma once

#include <algorithm>
#include <cstdint>
#include <span>
#include <utility>
#include <vector>

#include "auto/drift.hpp"
#include "auto/kept_zeros.hpp"
#include "base/fragments.hpp"
#include "base/stride.hpp"
#include "codec/packing.hpp"
#include "moshpit/values.hpp"

namespace moshpit {

// What a pass does after it has applied the averages.
struct PassOrder {
  enum class Kind : std::uint8_t { apply, measure, pack };
  Kind kind = Kind::apply;
  Codec codec = Codec::int1;
  std::uint32_t seed = 0;
  bool copies_weights = false;
  bool notes_zeros = false;  // before it applies the averages
  // When it packs. Their places are those in all parameters.
  std::span<const Magnified> magnified{};
};

// The chunks of a peer's work that are in a mean. The others are empty.
struct TakenWork {
  Packed work;
  double pull = 1;
};

struct Pass {
  Range range;
  std::span<const ChunkShape> chunks;
  PassOrder order;
  Values base;  // the anchor itself, unless the means lack some of its move
  Values anchor;
  bool overwrites = false;  // instead of applying the means, it sets W to the anchor
  std::vector<TakenWork> taken{};
  double mean_pull = 0;  // 0: the share is 1
  double beyond = 0;
  double beyond_per_share = 0;
  Packed under_way{};
  std::vector<Packed> means{};
  std::uint64_t rounding_seed = 0;  // of 16-bit weights
  DriftOrder drift{};
  DriftVector* drift_on_host = nullptr;  // the CPU corrects no drift without it

  bool applies_means() const { return !means.empty() || base.data() != anchor.data(); }
  bool moves_drift() const {
    return drift_on_host != nullptr && (drift.is_kept || !drift_on_host->values.empty());
  }
  bool changes_weights() const { return overwrites || applies_means() || moves_drift(); }
  std::vector<Magnified> magnified_in(const ChunkShape& chunk) const {
    return magnified_in_chunk(order.magnified, range.begin + chunk.tensors.first, chunk.elements);
  }
};

// Removes stretches of up to four blocks in all from the front, and returns them. A tensor of a few
// values is bundled with its neighbours, because a share of its own would be mostly noise.
inline std::span<const Stretch> take_bundle(std::span<const Stretch>& stretches) {
  const std::size_t end = stretches[0].first_block + Stretch::longest / Rotation::block;
  const auto next = std::ranges::find_if(
      stretches, [=](const Stretch& one) { return one.first_block + one.blocks() > end; });
  return {std::exchange(stretches, {next, stretches.end()}).begin(), next};
}

struct PassResult {
  ChangeSketch rest{};
  // Of W - anchor. The sum is not finite unless all of it could be packed.
  double squares = 0;
  ChangeSketch change{};
  Packed packed{};
  Values weights{};  // if the order copies them
  KeptZeros zeros{};
};

}  // namespace moshpit
