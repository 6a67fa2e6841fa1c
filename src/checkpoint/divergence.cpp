#include "checkpoint/divergence.hpp"

#include <algorithm>
#include <charconv>
#include <cmath>
#include <fmt/format.h>
#include <span>

namespace moshpit {
namespace {

using Sample = Trend::Sample;

// Parameters up to this size are ordinary, however small they were before.
constexpr double ordinary_size = 1;
// An untrained model says little about the size that its parameters will have.
constexpr double untrained_size = 100;
// Growth beyond that of the global step, as a factor.
constexpr double suspect_growth = 2;
constexpr double diverged_growth = 100;
// Buffers and optimizer state, such as step counts and variances, may be large, but not this large.
constexpr float absurd_size = 1e20f;

// A loss near zero jumps by large factors that mean nothing.
constexpr double least_loss_margin = 0.1;
// A loss has diverged after so many margins. For a large cross-entropy, so many nats are enough.
constexpr double diverged_margins = 3;

// After so many suspect checkpoints, a sudden jump is a new event, and the run was usable up to it.
constexpr std::uint32_t lasting_suspicion = 20;

// Bounded updates let parameters grow in proportion to the steps at most, so sizes count per step.
struct SizeRule {
  static double per_step(double size, std::uint64_t step) {
    return size / (static_cast<double>(step) + 1);
  }
  static double baseline(const Sample& sample) {
    const bool untrained = sample.step == 0 || sample.value == 0;
    return per_step(std::max(sample.value, untrained ? untrained_size : ordinary_size),
                    sample.step);
  }
  static double baseline(const Sample&, const Sample& next) { return baseline(next); }
  static Health judge(const Sample& sample, double best) {
    if (sample.value <= ordinary_size) return Health::good;
    const double size = per_step(sample.value, sample.step);
    if (size > diverged_growth * best) return Health::diverged;
    return size > suspect_growth * best ? Health::suspect : Health::good;
  }
};

struct LossRule {
  static double baseline(const Sample& sample) { return sample.value; }
  // One lucky loss sets no baseline.
  static double baseline(const Sample& before, const Sample& next) {
    return std::max(before.value, next.value);
  }
  static Health judge(const Sample& sample, double best) {
    const double margin = std::max(std::abs(best), least_loss_margin);
    const double rise = sample.value - best;
    if (rise > std::clamp(diverged_margins, margin, diverged_margins * margin)) {
      return Health::diverged;
    }
    return rise > margin ? Health::suspect : Health::good;
  }
};

template <class Rule>
void extend(Trend& trend, std::uint64_t step, std::optional<double> value) {
  if (!value || !std::isfinite(*value)) return;
  const Sample sample{step, *value};
  if (!trend.last_good) {
    trend = {Health::good, sample, sample, std::nullopt, 0};
    return;
  }
  const bool has_lasted = trend.suspect_for >= lasting_suspicion;
  if (has_lasted && Rule::judge(sample, Rule::baseline(trend.latest)) == Health::diverged) {
    trend.last_good = trend.latest;
    trend.best.reset();
  }
  trend.health = Rule::judge(sample, trend.best.value_or(Rule::baseline(*trend.last_good)));
  trend.latest = sample;
  trend.suspect_for = trend.health == Health::suspect ? trend.suspect_for + 1 : 0;
  if (trend.health != Health::good) return;
  const double baseline = Rule::baseline(*trend.last_good, sample);
  trend.best = std::min(trend.best.value_or(baseline), baseline);
  trend.last_good = sample;
}

HealthVerdict verdict_on(const Trend& trend, const char* measure) {
  if (trend.health == Health::good || !trend.last_good) return {};
  return {trend.health, trend.last_good->step,
          fmt::format("{} rose from {:.3g} to {:.3g}", measure, trend.last_good->value,
                      trend.latest.value)};
}

template <class Number>
std::optional<Number> number_noted(const Checkpoint& checkpoint, const char* wanted) {
  for (const auto& [name, text] : checkpoint.notes) {
    if (name != wanted) continue;
    Number number{};
    const char* end = text.data() + text.size();
    const auto read = std::from_chars(text.data(), end, number);
    if (read.ec == std::errc() && read.ptr == end) return number;
  }
  return std::nullopt;
}

float largest_of(std::span<const float> values) {
  float largest = 0;
  for (const float value : values) largest = std::max(largest, std::abs(value));
  return largest;
}

}  // namespace

std::size_t parameters_in(const Checkpoint& checkpoint) {
  if (const auto noted = number_noted<std::size_t>(checkpoint, parameters_note)) return *noted;
  if (checkpoint.plan.mode != TrainingMode::moshpit_sgd) return checkpoint.plan.changes;
  // An optimizer keeps up to three values for each parameter.
  return (checkpoint.plan.elements + 3) / 4;
}

Measures measures_of(const Checkpoint& checkpoint, std::size_t parameters) {
  Measures measures{checkpoint.step, std::nullopt, number_noted<double>(checkpoint, loss_note)};
  const Checkpoint::Section* state = checkpoint.find(state_section);
  if (!state) return measures;
  SizeOfState size(parameters);
  size.add(checkpoint.values_of(state_section));
  measures.size = size.value();
  return measures;
}

bool may_understate_loss(const Checkpoint& checkpoint) {
  constexpr std::uint64_t smoothed_batches = 20;
  const auto loss = number_noted<double>(checkpoint, loss_note);
  const RunPlan& plan = checkpoint.plan;
  // Since then, moshpit.Optimizer notes its position.
  const bool is_suspect =
      plan.layout.starts_with("parameter ") && !number_noted<std::uint64_t>(checkpoint, "position");
  const std::uint64_t unknown =
      plan.period / std::max(plan.fragments, 1U) + std::min(plan.overlap, plan.period);
  return loss == 0 || (is_suspect && checkpoint.local_steps < unknown + smoothed_batches);
}

void SizeOfState::add(std::span<const float> piece) {
  const std::size_t count = std::min(parameters_left_, piece.size());
  parameters_left_ -= count;
  largest_parameter_ = std::max(largest_parameter_, largest_of(piece.first(count)));
  largest_other_ = std::max(largest_other_, largest_of(piece.subspan(count)));
}

double SizeOfState::value() const {
  const float other = largest_other_ < absurd_size ? 0 : largest_other_;
  return static_cast<double>(std::max(largest_parameter_, other));
}

void DivergenceWatch::add(const Measures& measures) {
  extend<SizeRule>(record_.size, measures.step, measures.size);
  extend<LossRule>(record_.loss, measures.step, measures.loss);
}

void DivergenceWatch::forget_all_but(const std::set<std::uint64_t>& steps) {
  for (Trend* trend : {&record_.size, &record_.loss}) {
    if (!trend->last_good || steps.contains(trend->last_good->step)) continue;
    const bool was_good = trend->health == Health::good;
    *trend = {Health::good, trend->latest, trend->latest, std::nullopt, 0};
    if (was_good) trend->last_good.reset();  // the latest checkpoints lack this measure
  }
}

HealthVerdict DivergenceWatch::verdict() const {
  const HealthVerdict size = verdict_on(record_.size, "the largest parameter");
  const HealthVerdict loss = verdict_on(record_.loss, "the loss");
  if (size.health != loss.health) return size.health > loss.health ? size : loss;
  return size.last_good_step <= loss.last_good_step ? size : loss;
}

std::set<std::uint64_t> DivergenceWatch::protected_steps() const {
  std::set<std::uint64_t> steps;
  for (const Trend* trend : {&record_.size, &record_.loss}) {
    if (trend->health != Health::good && trend->last_good) steps.insert(trend->last_good->step);
  }
  return steps;
}

}  // namespace moshpit
