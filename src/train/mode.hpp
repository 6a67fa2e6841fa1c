// Mode: what differs between the three ways to train. Each mode is a type of its own, which turns
// batches into a contribution and the result of an averaging step into parameters. Training does
// everything that they have in common. Pure.
#pragma once

#include <concepts>
#include <cstdint>
#include <span>

#include "base/provenance.hpp"
#include "moshpit/peer.hpp"
#include "train/step_under_way.hpp"

namespace moshpit {

// An averaging step that has ended.
struct EndedStep {
  const StepOutcome& outcome;
  std::span<const float> given;  // this peer's contribution
  bool is_lone = false;          // nobody else came, so the contribution is the mean
  bool had_samples = false;
  bool keeps_work = true;    // false: the peer takes the mean as it is, without its own work
  bool all_held_it = false;  // a step of the state left everything as this peer had given it
};

template <class T>
concept Mode = requires(T mode, LocalWork work, EndedStep step, std::span<float> out,
                        std::span<const float> given) {
  // The model holds a batch's gradients. False if they are not finite, and nothing was done.
  { mode.add_batch(1.0) } -> std::same_as<bool>;
  // The size of the work that is in no average yet.
  { mode.update(work) } -> std::same_as<Magnitude>;
  // Whether what this peer keeps to itself is finite.
  { mode.keeps_finite_state() } -> std::same_as<bool>;
  // The parameters and the optimizer state that all peers share.
  { mode.parameters() } -> std::same_as<std::span<float>>;
  { mode.optimizer_state() } -> std::same_as<std::span<float>>;
  // Writes the contribution to a step that averages changes.
  mode.write_change(out);
  // The model is as it was before write_change() again, whether or not the step had a result.
  mode.end_step();
  // Take the parameters, or the change, from a step's result.
  mode.take_parameters(step);
  mode.take_change(step);
  // The work of this contribution, of so many samples, is in no average and counts again.
  mode.put_back(given, 1.0);
  // Throws away the work since the latest average.
  mode.discard_work();
  // parameters() have been replaced by those of this step of the run.
  mode.restart(std::uint64_t{0});
};

}  // namespace moshpit
