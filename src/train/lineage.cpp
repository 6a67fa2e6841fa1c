#include "train/lineage.hpp"

#include <algorithm>
#include <cmath>
#include <utility>

#include "base/norms.hpp"

namespace moshpit {
namespace {

// One short step must not make all differences look large, so these measures shrink gradually.
constexpr double step_work_decay = 0.75;
constexpr double movement_decay = 0.5;

}  // namespace

void Lineage::restart(Standing standing, double work) {
  standing_ = standing;
  provenance_.work = standing == Standing::newcomer ? 0 : work;
  provenance_.gauges[movement_gauge].now = {};
  provenance_.optimizer_settings.clear();
}

void Lineage::note_replica(std::span<const float> parameters) {
  note_replica(sketch_of(parameters));
}

void Lineage::note_replica(const Sketch& sketch) {
  provenance_.sketch = sketch;
  // The steps that it made itself are not in these parameters.
  Gauge& movement = provenance_.gauges[movement_gauge];
  movement.now.norm = std::min(movement.now.norm, movement.usual.norm);
}

bool Lineage::note_movement(const Sketch& sketch) {
  const double moved = distance_between(sketch, provenance_.sketch.value_or(sketch));
  if (!std::isfinite(moved)) return false;
  provenance_.sketch = sketch;
  double& movement = provenance_.gauges[movement_gauge].now.norm;
  if (moved > 0) movement = std::max(moved, movement_decay * movement);
  return true;
}

void Lineage::forget_usual_norms() {
  for (Gauge& gauge : provenance_.gauges) gauge.usual = {};
}

void Lineage::note_optimizer_settings(std::string settings) {
  provenance_.optimizer_settings = std::move(settings);
}

Provenance Lineage::provenance(Magnitude update, Magnitude estimates) const {
  Provenance provenance = provenance_;
  provenance.has_state = standing_ != Standing::newcomer;
  provenance.gauges[update_gauge].now = update;
  provenance.gauges[estimates_gauge].now = estimates;
  return provenance;
}

bool Lineage::is_far_out(Magnitude update, double outlier_factor) const {
  const double usual = allowed_by(provenance_.gauges[update_gauge].usual, update.scale);
  const double limit = outlier_factor * outlier_factor * usual;
  return !std::isfinite(update.norm) || (limit > 0 && update.norm > limit);
}

void Lineage::settle(const Review& review, double samples) {
  const Provenance& reviewed = review.provenance;
  for (std::size_t gauge = 0; gauge < reviewed.gauges.size(); ++gauge) {
    provenance_.gauges[gauge].usual = reviewed.gauges[gauge].usual;
  }
  provenance_.history = reviewed.history;
  is_state_needed_ = review.needs_state;
  if (!reviewed.has_state) return;
  standing_ = review.is_behind && !review.is_ahead ? Standing::behind : Standing::level;
  if (review.is_ahead) return;
  provenance_.work = reviewed.work + samples;
  if (samples > 0) provenance_.step_work = std::max(samples, step_work_decay * reviewed.step_work);
}

}  // namespace moshpit
