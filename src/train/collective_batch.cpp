#include "train/collective_batch.hpp"

#include <algorithm>
#include <cmath>
#include <utility>

#include "train/step_effect.hpp"

namespace moshpit {

CollectiveBatch::CollectiveBatch(const RunPlan& plan, TrainedModel model)
    : model_(std::move(model)), overlaps_(plan.overlap > 0), gradients_(model_.parameters.size()) {}

bool CollectiveBatch::add_batch(double samples) {
  model_.fetch(model_.gradients);
  return gradients_.add(model_.gradients, samples);
}

// The noise in a mean gradient falls with the root of its samples.
Magnitude CollectiveBatch::update(const LocalWork& work) const {
  if (work.samples == 0) return {};
  return {gradients_.norm(), 1 / std::sqrt(work.samples)};
}

// Gradients that are computed beside a step count in the next one, when the parameters have moved
// on. With momentum they move about as they did the last time, so the gradients are taken there
// ("weight prediction", as in SpecTrain, Chen et al. 2018, arXiv 1809.02839).
void CollectiveBatch::write_change(std::span<float> change) {
  end_step();  // in case that failed after the step before
  gradients_.take(change);
  if (latest_move_.empty()) return;
  here_.assign(model_.parameters.begin(), model_.parameters.end());
  for (std::size_t i = 0; i < here_.size(); ++i) model_.parameters[i] += latest_move_[i];
  model_.store(model_.parameters);
}

void CollectiveBatch::end_step() {
  if (here_.empty()) return;
  std::ranges::copy(here_, model_.parameters.begin());
  model_.store(model_.parameters);
  if (!model_.has_failed()) here_.clear();
}

// A peer's own work is in its gradients, not in its parameters.
void CollectiveBatch::take_parameters(const EndedStep& step) {
  assign_mean(step.outcome, 0, model_.parameters);
}

void CollectiveBatch::take_change(const EndedStep& step) {
  if (replaced_nothing(step.outcome) && !(step.is_lone && step.had_samples)) return;
  std::ranges::copy(step.outcome.values, model_.gradients.begin());
  model_.store(model_.gradients);
  std::vector<float> move = std::exchange(latest_move_, {});  // also if the optimizer throws
  if (!overlaps_) return model_.optimizer_step();
  model_.fetch(model_.parameters);
  move.assign(model_.parameters.begin(), model_.parameters.end());
  model_.optimizer_step();
  model_.fetch(model_.parameters);
  for (std::size_t i = 0; i < move.size(); ++i) move[i] = model_.parameters[i] - move[i];
  latest_move_ = std::move(move);
}

}  // namespace moshpit
