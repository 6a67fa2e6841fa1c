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
#include <utility>
#include <vector>

#include "auto/pass.hpp"
#include "auto/unsent_edit.hpp"
#include "auto/update_rule.hpp"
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
  // and empty others. `others_edit` is as in UnsentEdit.
  void step_ended(Values anchor, Packed taken, Merge merge, const Packed& mean = {},
                  const Packed& others_edit = {});
  // The anchor was replaced, and the local work stays on top of it.
  void anchor_jumped(Values anchor);
  // Lets go of its memory. Requires: anchor_jumped() and discard() follow at once.
  void release_anchor() { base_ = anchor_ = {}; }
  // The anchor is now PackedWork::weights, so the weights stay as they are.
  void anchor_caught_up(Values anchor);
  // The next pass sets the weights to the anchor. Returns the local steps that this undoes.
  std::uint64_t discard();
  // As the weights were after the latest local step that a pass has looked for them.
  KeptZeros take_zeros() { return std::exchange(zeros_, {}); }

  // --- the training side ---

  void local_step_ended() {
    ++steps_ahead_;
    drift_.local_step_ended();
  }
  // A pack follows.
  void weights_edited();
  void take_back_steps(std::uint64_t count) { steps_ahead_ -= std::min(steps_ahead_, count); }
  // The averaging side must not run between these two. A pass that has changed nothing need not
  // end.
  Pass begin_pass(const PassOrder& order);
  void end_pass(const PassOrder& order, PassResult result);
  // The weights have been set to something that the anchor lacks.
  void continue_work();

  Drift& drift() { return drift_; }
  bool drifts() const { return drift_.is_measured(); }
  bool is_discarded() const { return is_discarded_; }
  bool has_news() const { return is_discarded_ || means_ > 0 || base_.data() != anchor_.data(); }
  // The local steps since the latest pack, and those in the waiting work.
  std::uint64_t steps_ahead() const { return steps_ahead_; }
  std::uint64_t steps_waiting() const { return steps_waiting_; }
  // Whether the waiting work is in this codec, and lacks nothing that has come back.
  bool has_work_in(Codec codec) const;
  // Of the change, at the latest pass that looked at it.
  double norm() const { return norm_; }
  const Values& anchor() const { return anchor_; }
  // Whether a device's copy, if any, is the anchor that the weights have followed. A pass that
  // moves the weights ends that, until it is said again.
  bool device_has_anchor() const { return device_has_anchor_; }
  void device_got_anchor() { device_has_anchor_ = true; }

 private:
  void wait_with_rest_of(const Packed& taken);
  void move_anchor(Values anchor);
  DriftOrder drift_order(const PassOrder& order) const;

  Range range_;
  std::span<const ChunkShape> chunks_;
  Values anchor_;
  Values base_;  // where the kept means lead from the anchor that the weights have followed
  std::optional<PackedWork> waiting_;
  Packed under_way_;
  KeptZeros zeros_;
  Drift drift_;
  UnsentEdit edit_;
  // Of the means that the weights lack.
  std::vector<TakenWork> taken_;
  Merge merges_{0, 0};     // their sum
  TakenWork latest_lead_;  // the latest one, with its lead as a negative pull
  std::size_t means_ = 0;
  std::vector<Packed> kept_means_;
  bool device_has_anchor_ = false;
  bool has_jumped_ = false;
  bool is_discarded_ = false;
  ChangeSketch explained_{};        // the part of weights - base that is no fresh work
  Random roundings_{range_.begin};  // of 16-bit weights
  double norm_ = 0;
  std::uint64_t steps_ahead_ = 0;
  std::uint64_t steps_waiting_ = 0;
};

}  // namespace moshpit
