// Drift correction. A peer whose data differ walks away from the others in each period, and the
// pull brings it back too late: its gradients have been those of a model that fits only its data.
//
// So it keeps a running mean D of pull * (sent - mean), and takes that off in advance. The model
// holds W - advance * D, where the advance grows by 1 in a period. Each pass first restores W, so D
// is never sent. Control variates that are sent, as SCAFFOLD's, must sum to zero over the fleet,
// and rounding, late peers and deaths all break that. This one needs no agreement. Pure.
#pragma once

#include <cstdint>
#include <span>
#include <vector>

#include "auto/sketch_trend.hpp"
#include "base/provenance.hpp"

namespace moshpit {

// What a Pass does about the drift.
struct DriftOrder {
  bool is_kept = false;  // otherwise the pass ends without a D
  double advance = 0;    // with which the pass ends
  double renewal = 0;    // the share of D that this pass's pull replaces
};

// D in main memory. A device that makes the passes has its own.
struct DriftVector {
  std::vector<float> values;
  double advance = 0;  // that the model has now
};

// weights += factor * drift. A zero stays zero, because a script may have pruned it.
void add_drift(double factor, std::span<const float> drift, std::span<float> weights);
// Of one bundle. First D shrinks to what the latest drift confirms: an outdated one would act as a
// second momentum.
void renew_drift(double renewal, std::span<const float> latest, std::span<float> drift);

// Decides whether one fragment drifts, and by how much the model is to be ahead.
class Drift {
 public:
  // After each mean, with the change of so many local steps, which may be none.
  void observe(const ChangeSketch& change, std::uint64_t steps, const Tempo& group,
               double squares_of_mean);
  void local_step_ended() { ++steps_; }

  bool is_measured() const { return is_measured_; }
  // For a pass that may pull the weights, after which so many steps are in no mean.
  DriftOrder order(bool pulls, std::uint64_t steps_unsent) const;
  void pass_ended(const DriftOrder& order, std::uint64_t steps_unsent);

 private:
  void end_window();
  double advance_after(std::uint64_t steps) const;

  // Sums over some turns.
  struct Window {
    ChangeSketch own{};
    ChangeSketch of_group{};
    float steps = 0;
    float steps_of_group = 0;
    double squares_of_means = 0;
  };
  Window window_;
  ChangeSketch previous_{};  // how a step differed from the group's in the window before
  ChangeSketch earlier_{};   // a running mean of those before that
  TurnMean persistence_;
  TurnMean usual_steps_;
  double steps_of_turn_ = 1;
  bool is_measured_ = false;
  std::uint64_t steps_ = 0;  // that no pull has answered
  bool is_kept_ = false;
  double pulls_in_drift_ = 0;
};

}  // namespace moshpit
