#include "train/training.hpp"

#include <algorithm>
#include <cmath>
#include <utility>

#include "base/assert.hpp"
#include "base/chunks.hpp"
#include "base/hash.hpp"
#include "codec/finite.hpp"
#include "train/estimates.hpp"
#include "train/model_memory.hpp"
#include "train/step_effect.hpp"

namespace moshpit {
namespace {

// On a full grid the first is exact, and in the others nothing travels, but for what a lossy codec
// makes of groups in several dimensions. With holes each shrinks the spread
// (docs/results/averaging.md: by (r-1)/(N-1) a round at best), and eight bring it below 1e-3 of
// what it was.
constexpr std::uint64_t closing_steps = 8;

void replace_what_is_not_finite(std::span<float> values) {
  for (float& value : values) {
    if (!std::isfinite(value)) value = 0;
  }
}

// Takes the next part of a vector.
template <class Float>
std::span<Float> next_part(std::span<Float>& rest, std::size_t size) {
  const auto part = rest.first(size);
  rest = rest.subspan(size);
  return part;
}

void write_next(std::span<float>& rest, std::span<const float> part) {
  std::ranges::copy(part, next_part(rest, part.size()).begin());
}

}  // namespace

Training::AnyMode Training::mode_of(const RunPlan& plan, const TrainedModel& model,
                                    std::uint64_t step) {
  static_assert(Mode<LocalSgd> && Mode<CollectiveBatch> && Mode<OuterSteps>);
  fetch_state(model);
  if (plan.mode == TrainingMode::collective) return CollectiveBatch(plan, model);
  if (plan.mode == TrainingMode::outer) return OuterSteps(plan, model);
  return LocalSgd(plan, model, step);
}

Training::Training(RunPlan plan, TrainedModel model, std::uint64_t steps_begun, Standing standing,
                   Time now)
    : plan_(std::move(plan)),
      model_(std::move(model)),
      mode_(mode_of(plan_, model_, steps_begun)),
      steps_begun_(steps_begun),
      age_(standing, now) {
  MOSHPIT_ASSERT(model_.gradients.size() == model_.parameters.size());
  note_statistics();
  MOSHPIT_ASSERT(model_.parameters.size() + model_.statistics.size() + averaged_memory().size() ==
                 plan_.elements);
}

void Training::add_batch(double samples) {
  all_agreed_ = false;
  ++local_steps_;
  ++batches_since_;
  if (samples == 0) return;  // it only takes part in the steps that others begin
  ++steps_since_;
  const bool sound = std::visit([&](auto& mode) { return mode.add_batch(samples); }, mode_);
  all_were_sound_ = all_were_sound_ && sound;
  if (!sound) {
    ++dropped_;
    return;
  }
  fresh_samples_ += samples;
  samples_since_ += samples;
}

bool Training::is_due(const Run& run) const {
  if (under_way_ || is_over(run)) return false;
  if (run.newest_step > steps_begun_) return true;
  const bool needs_work = plan_.mode == TrainingMode::moshpit_sgd ||
                          averaged_at(plan_, steps_begun_ + 1) == Averaged::change;
  if (!needs_work) return true;
  const bool made = plan_.period_time == Duration{0}
                        ? steps_since_ >= plan_.period
                        : steps_since_ > 0 && run.now - age_.began() >= plan_.period_time;
  return std::visit(
      [&](const auto& mode) {
        return mode.is_due({made, run.batch_reached});
      },
      mode_);
}

bool Training::is_over(const Run& run) const {
  const std::uint64_t last = plan_.steps;
  return last > 0 && !under_way_ && std::max(steps_begun_ + 1, run.newest_step) >= last;
}

bool Training::is_closed() const { return steps_begun_ >= plan_.steps + closing_steps; }

bool Training::missed_the_closing(const Run& run) const {
  return !is_closed() && run.newest_step >= plan_.steps + closing_steps;
}

// Moshpit SGD hands over its last work with the first closing step, the others with the last step
// of the run.
std::optional<StepRequest> Training::begin_closing(Run run) {
  if (is_closed()) return std::nullopt;
  const bool local = plan_.mode == TrainingMode::moshpit_sgd;
  run.newest_step = std::max(run.newest_step, local ? plan_.steps + 1 : plan_.steps);
  StepRequest request = begin(run);
  request.unhurried = true;
  request.content = checksum(std::as_bytes(std::span(request.values)));
  return request;
}

bool Training::must_wait() const { return under_way_ && batches_since_ >= plan_.overlap; }

StepRequest Training::begin(const Run& run) {
  MOSHPIT_ASSERT(!under_way_);
  const bool all_agreed = std::exchange(all_agreed_, false);  // and nothing has changed since
  if (!all_agreed) {
    fetch_state(model_);
    drop_what_is_not_finite();
    auto* const local = std::get_if<LocalSgd>(&mode_);
    if (local && samples_since_ <= fresh_samples_) local->carry_what_was_done_alone();
  }
  StepRequest request;
  request.step = std::max(steps_begun_ + 1, run.newest_step);
  request.what = averaged_at(plan_, request.step);
  StepUnderWay& step = under_way_.emplace();
  step.number = request.step;
  step.what = request.what;
  step.takes_work = step.what == Averaged::change || plan_.mode == TrainingMode::moshpit_sgd;
  // To the run's last step all are called before anybody begins it.
  step.others_began = run.newest_step > steps_begun_ && step.number != plan_.steps;
  step.missed = age_.begin(step.number - steps_begun_ - 1, run.now);
  if (step.takes_work) {
    step.samples = std::exchange(samples_since_, 0);
    fresh_samples_ = 0;
  }
  request.weight = age_.weight(step, plan_.weight_limit);
  const bool as_before = all_agreed && request.what == Averaged::state;
  request.values = as_before ? snapshot_ : contribution(request.what);
  snapshot_ = request.values;
  local_steps_given_ = local_steps_;
  batches_since_ = steps_since_ = 0;
  auto* const collective = std::get_if<CollectiveBatch>(&mode_);
  if (collective && request.what == Averaged::change && standing() == Standing::level) {
    collective->look_ahead();
  }
  return request;
}

// Where the one before lay, unless somebody still holds that.
Values Training::contribution(Averaged what) {
  if (what == Averaged::state) {
    MOSHPIT_ASSERT(!has_run_away());  // or the snapshot would be needed for it
    return Values::written(plan_.elements, std::move(snapshot_),
                           [this](std::span<float> state) { write_state(state); });
  }
  return Values::written(model_.parameters.size(), std::move(snapshot_),
                         [this](std::span<float> change) {
                           std::visit([&](auto& mode) { mode.write_change(change); }, mode_);
                         });
}

std::span<float> Training::averaged_parameters() {
  return std::visit([](auto& mode) { return mode.parameters(); }, mode_);
}

std::span<float> Training::averaged_memory() {
  return std::visit([](auto& mode) { return mode.optimizer_state(); }, mode_);
}

std::vector<float> Training::state() {
  fetch_state(model_);
  std::vector<float> state(plan_.elements);
  write_state(state);
  return state;
}

void Training::write_state(std::span<float> state) {
  const auto* const local = std::get_if<LocalSgd>(&mode_);
  if (has_run_away() && local) {
    write_next(state, local->sound_parameters());
    write_next(state, sound_statistics_);
    std::ranges::fill(state, 0.0f);
    return;
  }
  write_next(state, averaged_parameters());
  write_next(state, has_run_away() ? std::span<const float>(sound_statistics_) : model_.statistics);
  write_next(state, averaged_memory());
}

// Parameters may be finite and yet far from anywhere: then their gradients are not. Where it was
// only a bad batch, one peer loses the work of a period; otherwise all would lose theirs.
bool Training::has_run_away() const { return !is_collective() && !all_were_sound_; }

// A peer whose training has run away goes back to where the others last saw it.
void Training::drop_what_is_not_finite() {
  const bool sound = !has_run_away() && all_finite(model_.parameters) &&
                     all_finite(model_.statistics) && all_finite(averaged_memory());
  all_were_sound_ = true;
  if (sound) return;
  ++dropped_;
  if (auto* const collective = std::get_if<CollectiveBatch>(&mode_)) {
    collective->restart(steps_begun_);
    // These parameters are made by averages, and nothing sound of them is left.
    if (!all_finite(model_.parameters)) age_.lose_state();
  } else {
    samples_since_ = 0;  // the work behind them is gone
    std::visit([](auto& mode) { mode.discard_work(); }, mode_);
  }
  std::ranges::copy(sound_statistics_, model_.statistics.begin());
  replace_what_is_not_finite(model_.parameters);
  replace_what_is_not_finite(model_.statistics);
  std::ranges::fill(model_.own_memory, 0.0f);
  if (!all_finite(averaged_memory())) std::ranges::fill(averaged_memory(), 0.0f);
  store_state(model_);
}

void Training::note_statistics() {
  sound_statistics_.assign(model_.statistics.begin(), model_.statistics.end());
}

// The step is over also if the caller's optimizer throws.
struct Training::Over {
  std::optional<StepUnderWay>& step;
  ~Over() { step.reset(); }
};

void Training::settle(StepOutcome outcome) {
  MOSHPIT_ASSERT(under_way_);
  std::visit([](auto& mode) { mode.end_step(); }, mode_);
  if (outcome.report.rounds.empty()) return abandon();
  const Over over{under_way_};
  const StepUnderWay& step = *under_way_;
  steps_begun_ = outcome.report.step;
  const bool was_newcomer = standing() == Standing::newcomer;
  const bool is_state = step.what == Averaged::state;
  // Not where all held the same: then these are the values that were given, in their place.
  const bool is_news = !replaced_everything(outcome) || outcome.values.data() != snapshot_.data();
  all_agreed_ = is_state && !is_news;
  if (is_state && is_news) {
    if (!was_newcomer) keep_the_run(outcome);
    settle_state(outcome);
  } else if (!is_state && !was_newcomer) {
    std::visit([&](auto& mode) { mode.take_change(ended(outcome)); }, mode_);
  }
  if (step.is_in_vain(outcome)) put_back();
  age_.settle(step, outcome);
  if (standing() == Standing::newcomer) return;
  if (was_newcomer) forget_own_work();
  const bool settled = replaced_everything(outcome) || step.is_lone(outcome.report);
  if (is_state && settled && is_news) settled_ = std::move(outcome.values);
}

void Training::abandon() {
  std::visit([](auto& mode) { mode.end_step(); }, mode_);
  put_back();
  under_way_.reset();
}

void Training::put_back() {
  if (is_collective() && (under_way_->what == Averaged::state || standing() == Standing::newcomer))
    return;
  std::visit([&](auto& mode) { mode.put_back(snapshot_, under_way_->samples); }, mode_);
  samples_since_ += under_way_->samples;
}

EndedStep Training::ended(const StepOutcome& outcome) const {
  return {outcome, snapshot_, under_way_->is_lone(outcome.report), under_way_->samples > 0,
          standing() != Standing::newcomer};
}

void Training::settle_state(const StepOutcome& outcome) {
  const std::size_t parameters = model_.parameters.size();
  const std::size_t statistics = model_.statistics.size();
  fetch_state(model_);
  std::visit([&](auto& mode) { mode.take_parameters(ended(outcome)); }, mode_);
  settle_estimates(outcome, parameters, model_.statistics);
  if (all_were_sound_) note_statistics();
  settle_estimates(outcome, parameters + statistics, averaged_memory());
  store_state(model_);
}

// What the batches of a newcomer did to them belongs to a model that is gone.
void Training::settle_estimates(const StepOutcome& outcome, std::size_t begin,
                                std::span<float> own) {
  if (standing() == Standing::newcomer) return assign_mean(outcome, begin, own);
  apply_to_estimates(outcome, begin, snapshot_, own);
}

// The gradients of a newcomer, and what its optimizer keeps to itself, belong to that model, too.
void Training::forget_own_work() {
  if (plan_.mode != TrainingMode::moshpit_sgd)
    std::visit([](auto& mode) { mode.discard_work(); }, mode_);
  std::ranges::fill(model_.own_memory, 0.0f);
  store_state(model_);
  samples_since_ = fresh_samples_ = 0;
}

// Where each step averages the state, its age is in the weight of the work; and before the first
// step all have the same.
void Training::take_up(const RunState& downloaded) {
  const bool at_first = std::max(steps_begun_, downloaded.step) == 0;
  const bool level = plan_.mode == TrainingMode::moshpit_sgd || at_first;
  load_state(std::span(downloaded.values).first(plan_.elements), downloaded.step,
             level ? Standing::level : Standing::behind);
}

void Training::load_state(std::span<const float> state, std::uint64_t step, Standing standing) {
  MOSHPIT_ASSERT(!under_way_ && state.size() == plan_.elements);
  fetch_state(model_);
  std::ranges::copy(next_part(state, model_.parameters.size()), averaged_parameters().begin());
  std::ranges::copy(next_part(state, model_.statistics.size()), model_.statistics.begin());
  std::ranges::copy(state, averaged_memory().begin());
  std::visit([&](auto& mode) { mode.restart(step); }, mode_);
  store_state(model_);
  note_statistics();
  all_were_sound_ = true;
  all_agreed_ = false;
  steps_begun_ = std::max(steps_begun_, step);
  age_.begin_anew(standing, steps_begun_ - step);
}

}  // namespace moshpit
