// Lineage: where a peer's state comes from, as its groups compare it (average/verdict.hpp): the
// work behind it, a sketch of it, and the norms that are usual in the run. Pure.
#pragma once

#include <span>
#include <string>

#include "base/provenance.hpp"

namespace moshpit {

class Lineage {
 public:
  enum class Standing {
    newcomer,  // its model is none of the run's, and counts for nothing
    behind,    // its latest group had a better state, which it has not got yet
    level,
  };

  Standing standing() const { return standing_; }
  double work() const { return provenance_.work; }
  // What a recent step has added to that.
  double step_work() const { return provenance_.step_work; }
  // Whether the next change is to bring the state along, for replicas that differ.
  bool is_state_needed() const { return is_state_needed_; }

  // The peer has loaded another state, or lost its own.
  void restart(Standing standing, double work);
  // The replica's parameters were replaced, which is no movement.
  void note_replica(std::span<const float> parameters);
  void note_replica(const Sketch& sketch);
  // Optimizer steps may have moved the replica. False if it is not finite.
  bool note_movement(const Sketch& sketch);
  // Without replicas, the norm of the parameters shows what a bad update did while nobody looked.
  void note_parameters(Magnitude magnitude) { provenance_.gauges[movement_gauge].now = magnitude; }
  // The parameters have jumped on purpose, so earlier norms are no measure for the next ones.
  void forget_usual_norms();
  void note_optimizer_settings(std::string settings);

  Provenance provenance(Magnitude update, Magnitude estimates) const;
  // Whether any group would leave this update out, however few members it has.
  bool is_far_out(Magnitude update, double outlier_factor) const;

  // A step has ended, and added so many samples to the state.
  void settle(const Review& review, double samples);

 private:
  Standing standing_ = Standing::level;
  Provenance provenance_;
  bool is_state_needed_ = false;
};

}  // namespace moshpit
