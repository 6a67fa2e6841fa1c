// OuterOptimizer: where the parameters of all peers stood when they were last averaged, and
// Nesterov's method on what local steps have made of them since (DiLoCo, arXiv 2311.08105,
// algorithm 1). Pure.
//
// Differences from DiLoCo: changes are weighted by the samples behind them; local steps go on
// beside the averaging and survive it; and a peer whose change came too late keeps it and
// contributes it next time.
#pragma once

#include <cstddef>
#include <span>

#include "base/provenance.hpp"
#include "moshpit/peer.hpp"
#include "train/mode.hpp"

namespace moshpit {

class OuterOptimizer {
 public:
  OuterOptimizer(std::span<const float> parameters, double rate, double momentum);

  // Late peers may hold these. A change then goes into a copy.
  const Values& anchor() const { return anchor_; }
  const Values& velocity() const { return velocity_; }
  std::span<float> anchor_to_change();
  std::span<float> velocity_to_change();

  // The outer gradient: what local steps have taken away from the anchor. Returns its norm.
  double change(std::span<const float> parameters, std::span<float> out) const;

  // Takes the mean change of a step to which this peer had given its change(), and brings the
  // parameters to the new anchor with the work that is not in it. Of chunks that no round averaged
  // nothing moves, unless the peer was alone: then its change is the mean. If it `replaces`, the
  // work since then is dropped where the mean contains this peer's change.
  void take(const EndedStep& step, std::span<float> parameters, bool replaces);

 private:
  Values anchor_;
  Values velocity_;
  double rate_;
  double momentum_;
};

}  // namespace moshpit
