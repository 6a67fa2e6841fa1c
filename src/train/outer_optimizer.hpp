// OuterOptimizer: where the parameters of all peers stood when they were last averaged, and
// Nesterov's method on what local steps have made of them since (DiLoCo, arXiv 2311.08105,
// algorithm 1). Pure.
//
// Differences from DiLoCo: changes are weighted by the samples behind them; local steps go on
// beside the averaging and survive it; and a peer whose change came too late keeps it and
// contributes it next time.
#pragma once

#include <cstddef>
#include <optional>
#include <span>

#include "base/provenance.hpp"
#include "moshpit/peer.hpp"

namespace moshpit {

class OuterOptimizer {
 public:
  OuterOptimizer(std::span<const float> parameters, double rate, double momentum);
  // One that moves the anchor by the mean change, and has no velocity.
  explicit OuterOptimizer(std::span<const float> parameters);

  // Late peers may hold these. A change then goes into a copy.
  const Values& anchor() const { return anchor_; }
  const Values& velocity() const { return velocity_; }
  Sketch sketch_of_anchor() const;
  std::span<float> anchor_to_change();
  std::span<float> velocity_to_change();

  // The outer gradient: what local steps have taken away from the anchor. Returns its norm.
  double change(std::span<const float> parameters, std::span<float> out) const;

  // Takes the mean change of a step to which this peer had `given` its change(), and brings the
  // parameters to the new anchor with the work that is not in it. Of chunks that no round averaged
  // nothing moves, unless `lone`: then this peer's change is the mean. All have the length of the
  // anchor; the first elements of the outcome are the change. If it `replaces`, the work since
  // then is dropped where the mean contains this peer's change. The new anchor may take the memory
  // of `spare`, which then gets the old one.
  void take(const StepOutcome& outcome, bool lone, std::span<const float> given,
            std::span<float> parameters, bool replaces, Values& spare);

 private:
  void take_plainly(const StepOutcome& outcome, bool lone, std::span<const float> given,
                    std::span<float> parameters, bool replaces, Values& spare);

  Values anchor_;
  std::optional<Sketch> sketch_;  // of the anchor, if the pass that wrote it has made one
  Values velocity_;
  double rate_ = 1;
  double momentum_ = 0;
};

}  // namespace moshpit
