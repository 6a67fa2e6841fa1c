// OwnChange: the difference between a peer's weights and the anchor, in one fragment. It carries
// out the peer's side of the update rule (update_rule.hpp). Pure.
//
// The averaging side only moves packed changes and immutable anchors. The training side makes one
// pass over the weights, in which it applies what has been averaged and packs what is left.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include "auto/update_rule.hpp"
#include "auto/weight_memory.hpp"
#include "base/fragments.hpp"
#include "base/random.hpp"
#include "base/stride.hpp"
#include "codec/packing.hpp"
#include "moshpit/values.hpp"

namespace moshpit {

// Local work as it waits for an averaging step.
struct PackedWork {
  Packed change;
  ChangeSketch fresh{};     // what the optimizer has done since the previous one was taken
  double norm = 0;          // of the change before it was packed; it may be NaN or infinite
  Values weights{};         // a lone peer's, which become its anchor exactly
  bool is_partial = false;  // it lacks what was under way when it was packed
};

// What a pass does after it has applied the averages.
struct PassOrder {
  enum class Kind : std::uint8_t { apply, measure, pack };
  Kind kind = Kind::apply;
  Codec codec = Codec::int1;
  std::uint32_t seed = 0;
  bool copies_weights = false;
  bool is_over_zeros = false;  // in place of the weights, to learn what to add to them
};

class OwnChange {
 public:
  // The weights are still to be read. Requires: the chunks outlive this object.
  OwnChange(Range range, std::span<const ChunkShape> chunks, Values anchor);

  // --- the averaging side ---

  // For a step that begins. Without any, it contributes a change of zero.
  std::optional<PackedWork> take_work();
  // The step has ended without a mean.
  void step_failed();
  // It has moved the anchor by its mean. `taken` has the chunks of the work that are in that mean,
  // and empty others.
  void step_ended(Values anchor, Packed taken, Merge merge);
  // The anchor was replaced, and the local work stays on top of it.
  void anchor_jumped(Values anchor);
  // The anchor is now PackedWork::weights, so the weights stay as they are.
  void anchor_caught_up(Values anchor);
  // The next pass sets the weights to the anchor. Returns the local steps that this undoes.
  std::uint64_t discard();

  // --- the training side ---

  void local_step_ended() { ++steps_ahead_; }
  void take_back_steps(std::uint64_t count) { steps_ahead_ -= std::min(steps_ahead_, count); }
  // Returns whether it has changed the weights.
  bool pass(const WeightMemory& weights, const PassOrder& order);
  // The weights have been set to something that the anchor lacks.
  void continue_work();

  bool is_discarded() const { return is_discarded_; }
  bool has_news() const { return is_discarded_ || base_.data() != anchor_.data(); }
  // The local steps since the latest pack, and those in the waiting work.
  std::uint64_t steps_ahead() const { return steps_ahead_; }
  std::uint64_t steps_waiting() const { return steps_waiting_; }
  // Whether the waiting work is in this codec, and lacks nothing that has come back.
  bool has_work_in(Codec codec) const;
  // Of the change, at the latest pass that looked at it.
  double norm() const { return norm_; }
  // The anchor that the weights have followed so far.
  const Values& base() const { return base_; }

 private:
  struct Taken {
    Packed work;
    double pull = 1;
  };

  void move_anchor(Values anchor);
  void apply(std::size_t chunk, std::span<float> own, const PassOrder& order,
             std::span<float> room);
  void read_change(std::size_t chunk, std::span<const float> own, std::span<float> change) const;
  void pack_chunk(std::size_t chunk, std::span<float> change, const PassOrder& order,
                  PackedWork& work) const;
  void end_pass(const WeightMemory& weights, const PassOrder& order, PackedWork work);

  Range range_;
  std::span<const ChunkShape> chunks_;
  Values anchor_;
  Values base_;
  std::optional<PackedWork> waiting_;
  Packed under_way_;
  // Of the means that the weights lack.
  std::vector<Taken> taken_;
  Merge merges_{0, 0};  // their sum
  double means_ = 0;
  bool has_jumped_ = false;
  bool is_discarded_ = false;
  ChangeSketch explained_{};        // the part of weights - base that is no fresh work
  Random roundings_{range_.begin};  // of 16-bit weights
  double norm_ = 0;
  std::uint64_t steps_ahead_ = 0;
  std::uint64_t steps_waiting_ = 0;
};

}  // namespace moshpit
