// Fragment: one fragment of the model (base/fragments.hpp), with all that Training keeps about it.
// To its mode, its lineage and its groups, a fragment is a model of its own. Pure.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <span>
#include <variant>

#include "base/fragments.hpp"
#include "moshpit/trained_model.hpp"
#include "train/collective_batch.hpp"
#include "train/lineage.hpp"
#include "train/moshpit_sgd.hpp"
#include "train/outer_steps.hpp"
#include "train/step_under_way.hpp"

namespace moshpit {

// One for each part of a state: the parameters, the buffers and the optimizer state.
template <class Part>
using StateParts = std::array<Part, 3>;

struct Fragment {
  std::uint32_t index = 0;
  StateParts<Range> ranges;  // in the run's state
  TrainedModel model;        // its spans are those of the fragment, but for the gradients
  std::variant<MoshpitSgd, CollectiveBatch, OuterSteps> mode;
  Lineage lineage{};
  std::optional<Magnitude> update{};  // the latest one that was measured
  LocalWork waiting{};                // for a step that takes it in
  std::uint64_t steps_in_vain = 0;    // that did not take it in
  // Steps that others made without this peer, less those that it has made alone since.
  std::uint64_t steps_lacking = 0;
  bool all_agreed = false;  // its latest step found nothing to average, and nothing changed since
  bool has_final_state = false;
  // What late peers get of it, in a run with several fragments. An empty part is not known yet,
  // or is held by the mode.
  StateParts<Values> offered{};
  Values mean{};  // in Moshpit SGD, the result of which those are parts
};

// Whether the fragments' models have no optimizer state, because it can stay on its device.
inline bool hides_optimizer_state(const RunPlan& plan, const TrainedModel& model) {
  return model.device && has_anchor(plan.mode);
}

// Requires: the model is that of this step.
Fragment make_fragment(const RunPlan& plan, const TrainedModel& model, std::uint32_t index,
                       std::uint64_t step);

// What all peers share of it. Changing it may cost a copy, because late peers may be reading it.
StateParts<std::span<const float>> state_of(Fragment& fragment);
StateParts<std::span<float>> state_to_change(Fragment& fragment);
void write_state(Fragment& fragment, std::span<float> out);

Sketch sketch_of_replica(Fragment& fragment);
Magnitude update_of(Fragment& fragment, const LocalWork& work);

}  // namespace moshpit
