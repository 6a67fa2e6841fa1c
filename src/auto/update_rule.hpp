// The update rule of auto mode. All peers hold the same anchor A, and each has its own weights W.
// In a fragment's turn, with weights w that follow the peers' samples:
//
//   sent = pack(W - A)                                   each peer
//   mean = pack(sum(w * sent) + e), then e is renewed    the owner of each chunk
//   A += mean;  W += pull * (mean - sent) + lead * mean  each peer
//
// 1. What packing leaves out of W - A stays in W. In a buffer of its own, the optimizer would not
//    see it, would ask again for a move that is already waiting, and training would diverge.
// 2. The owner's residual e stays apart, because it is the whole group's. It is added to the mean
//    whatever the owner's weight. It keeps only a part of the rounding noise, because the
//    optimizers correct that too. The mean is rounded without bias: a part of it that waited in e
//    would come a period late, after the optimizers had asked for it again.
// 3. Packing rotates each block first, so one large value does not spoil its neighbours, and it
//    keeps zeros, so what no peer has changed stays as it is (codec/packing.hpp).
// 4. Peers share Adam's second moments now and then (moment_sharing.hpp). Weights whose moments
//    stand out are rounded more finely (sensitive_weights.hpp).
// 5. The lead makes up for a mean that is shorter than the fastest peer's change. It is sent with
//    the next change, so it is Nesterov momentum that needs no memory. Where the local steps reach
//    a minimum anyway they undo it, which keeps it stable where a higher learning rate is not.
//    At short periods, e holds a momentum with a longer memory, which takes over the part for
//    noise.
// 6. A mean is late, so the pull shrinks by the share of `sent` that the peer has undone meanwhile.
//    It would bring back a spike that is over. Otherwise all peers have the same pull, so that
//    their rounding errors cancel. It falls from 1 to a half as the period grows, and the rest
//    stays in W - A for the next turn.
// 7. The last average is exact, so the ones just before it would only add errors that training has
//    no time to correct. They take no work, and the owners drop their residuals, for which
//    training has made up by then. In the last average, a peer counts more for the weights on
//    which its data say more (fisher_weights.hpp).
// 8. A peer whose data differ from the others' takes its pull in advance (drift.hpp). Such peers
//    go on averaging to the end, and the run ends at a tail average (tail_average.hpp).
//
// UpdateRule measures the lead of one fragment. A lone peer has none. Pure.
#pragma once

#include <algorithm>
#include <cstdint>

#include "auto/sketch_trend.hpp"
#include "base/packed.hpp"
#include "base/stride.hpp"

namespace moshpit {

// How a mean reaches the weights. The default is for a peer that had no weight in it.
struct Merge {
  double pull = 1;
  double lead = 0;
};

class UpdateRule {
 public:
  // What this peer tells its group, after so many local steps have made that change.
  Stride report(const ChangeSketch& change, std::uint64_t steps);
  // The group has averaged at this position.
  // An endless run has the last position 0.
  void observe(const Stride& group, std::uint64_t position, std::uint64_t last_position);

  Merge merge() const;
  Carry carry() const;
  // How many times as far the fleet moves as it would with the plain mean.
  double gain() const { return gain_; }
  // For the work in the last average, which no lead can follow.
  double last_gain() const { return last_gain_; }
  // From 0 if the means swing, to 1 if they keep their direction.
  double straightness() const { return std::clamp(straightness_.value(), 0.0, 1.0); }

 private:
  double exponent_for_noise(const Stride& group);

  TurnMean own_steps_;
  TurnMean own_squares_;
  TurnMean squares_of_mean_;
  SketchTrend trend_;
  TurnMean straightness_;
  double gain_ = 1;
  double gain_of_lead_ = 1;  // the owners' momentum makes the rest
  double last_gain_ = 1;
  double renewal_ = 1;  // the share of the momentum that a turn replaces
};

// The last steps of a run, whose rounding errors training cannot correct, take no work.
bool saves_work_for_the_end(std::uint64_t position, std::uint64_t last_position);
// How many of the last steps a tail average covers. `period` is in steps.
double steps_of_the_tail(std::uint64_t last_position, double period);

}  // namespace moshpit
