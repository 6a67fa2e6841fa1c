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

Training::Training(RunPlan plan, TrainedModel model, std::uint64_t steps_begun, Standing standing,
                   Time now)
    : plan_(std::move(plan)),
      model_(std::move(model)),
      steps_begun_(steps_begun),
      age_(standing, now) {
  MOSHPIT_ASSERT(model_.gradients.size() == model_.parameters.size());
  fetch_state(model_);
  switch (plan_.mode) {
    case TrainingMode::moshpit_sgd:
      carried_.assign(model_.parameters.begin(), model_.parameters.end());
      if (plan_.slow_momentum > 0) slow_momentum_.emplace(plan_.slow_momentum);
      break;
    case TrainingMode::collective:
      gradients_.emplace(model_.parameters.size());
      break;
    case TrainingMode::outer:
      outer_.emplace(model_.parameters, plan_.outer_rate, plan_.outer_momentum);
      break;
  }
  if (slow_momentum_) slow_momentum_->begin(model_.parameters, steps_begun_);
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
  if (gradients_) model_.fetch(model_.gradients);
  const bool sound =
      gradients_ ? gradients_->add(model_.gradients, samples) : has_finite_gradients(model_);
  all_were_sound_ = all_were_sound_ && sound;
  if (!sound) {
    ++dropped_;
    return;
  }
  fresh_samples_ += samples;
  if (!gradients_) {
    model_.optimizer_step();
    went_back_ = false;
  }
  samples_since_ += samples;
}

bool Training::is_due(const Run& run) const {
  if (under_way_ || is_over(run)) return false;
  if (run.newest_step > steps_begun_) return true;
  const bool needs_work = plan_.mode == TrainingMode::moshpit_sgd ||
                          averaged_at(plan_, steps_begun_ + 1) == Averaged::change;
  if (!needs_work) return true;
  if (gradients_) return run.batch_reached;
  if (plan_.period_time == Duration{0}) return steps_since_ >= plan_.period;
  return steps_since_ > 0 && run.now - age_.began() >= plan_.period_time;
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
    carry_what_was_done_alone();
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
  snapshot_ = outer_ ? where_the_parameters_are(request.values) : request.values;
  local_steps_given_ = local_steps_;
  batches_since_ = steps_since_ = 0;
  if (request.what == Averaged::change) look_ahead();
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
                         [this](std::span<float> change) { write_change(change); });
}

// What an outer optimizer is given is not where the parameters are.
Values Training::where_the_parameters_are(const Values& given) const {
  std::vector<float> all = given.copied();
  std::ranges::copy(model_.parameters, all.begin());
  return all;
}

// Gradients that are computed beside a collective step count in the next one, when parameters have
// moved on. With a momentum they move about as the last time: the gradients are taken there
// ("weight prediction", as in SpecTrain, Chen et al. 2018, arXiv 1809.02839).
void Training::look_ahead() {
  if (latest_move_.empty() || standing() != Standing::level) return;
  here_.assign(model_.parameters.begin(), model_.parameters.end());
  for (std::size_t i = 0; i < here_.size(); ++i) model_.parameters[i] += latest_move_[i];
  model_.store(model_.parameters);
}

void Training::look_back() {
  if (here_.empty()) return;
  std::ranges::copy(here_, model_.parameters.begin());
  model_.store(model_.parameters);
  here_.clear();
}

std::span<float> Training::averaged_parameters() {
  if (!here_.empty()) return here_;
  return outer_ ? outer_->anchor() : model_.parameters;
}

std::span<float> Training::averaged_memory() {
  return outer_ ? outer_->velocity() : model_.optimizer_state;
}

std::vector<float> Training::state() {
  fetch_state(model_);
  std::vector<float> state(plan_.elements);
  write_state(state);
  return state;
}

void Training::write_state(std::span<float> state) {
  if (has_run_away() && !outer_) {
    write_next(state, newest_sound_parameters());
    write_next(state, sound_statistics_);
    std::ranges::fill(state, 0.0f);
    return;
  }
  write_next(state, averaged_parameters());
  write_next(state, has_run_away() ? std::span<const float>(sound_statistics_) : model_.statistics);
  write_next(state, averaged_memory());
}

void Training::write_change(std::span<float> change) {
  if (gradients_) {
    gradients_->take(change);
  } else {
    outer_->change(model_.parameters, change);
  }
}

// Parameters may be finite and yet far from anywhere: then their gradients are not. Where it was
// only a bad batch, one peer loses the work of a period; otherwise all would lose theirs.
bool Training::has_run_away() const { return !gradients_ && !all_were_sound_; }

// A peer whose training has run away goes back to where the others last saw it.
void Training::drop_what_is_not_finite() {
  const bool sound = !has_run_away() && all_finite(model_.parameters) &&
                     all_finite(model_.statistics) && all_finite(averaged_memory());
  all_were_sound_ = true;
  if (sound) return;
  ++dropped_;
  if (!gradients_) samples_since_ = 0;  // the work behind them is gone
  latest_move_.clear();
  if (!carried_.empty()) std::ranges::copy(newest_sound_parameters(), model_.parameters.begin());
  went_back_ = true;
  if (outer_) std::ranges::copy(outer_->anchor(), model_.parameters.begin());
  // Collective: these parameters are made by averages, and nothing sound of them is left.
  if (gradients_ && !all_finite(model_.parameters)) age_.lose_state();
  std::ranges::copy(sound_statistics_, model_.statistics.begin());
  replace_what_is_not_finite(model_.parameters);
  replace_what_is_not_finite(model_.statistics);
  // All of it: one moment without the other would make the next step a leap.
  if (!gradients_) std::ranges::fill(model_.optimizer_state, 0.0f);
  std::ranges::fill(model_.own_memory, 0.0f);
  if (!all_finite(averaged_memory())) std::ranges::fill(averaged_memory(), 0.0f);
  store_state(model_);
}

// What was handed over, and nobody gave anything for, was sound too: a peer may be alone for days.
// But where nothing could be learnt from there, it had run away already.
std::span<const float> Training::newest_sound_parameters() const {
  const std::span<const float> newest = own_is_newest_ ? std::span(snapshot_) : std::span(carried_);
  return newest.first(model_.parameters.size());
}

// Where nobody else was, what this peer had is the mean that its work since began from: a mean of
// others that comes next lacks only that work. Unless nothing could be learnt from there, or older
// work is still to be handed over.
void Training::carry_what_was_done_alone() {
  const bool older_work_waits = samples_since_ > fresh_samples_;
  if (carried_.empty() || !own_is_newest_ || went_back_ || older_work_waits) return;
  std::ranges::copy(newest_sound_parameters(), carried_.begin());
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
  look_back();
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
    settle_change(outcome);
  }
  if (step.is_in_vain(outcome)) put_back();
  age_.settle(step, outcome);
  if (standing() == Standing::newcomer) return;
  if (was_newcomer) forget_own_work();
  const bool settled = replaced_everything(outcome) || step.is_lone(outcome.report);
  if (is_state && settled && is_news) settled_ = std::move(outcome.values);
}

void Training::abandon() {
  look_back();
  put_back();
  under_way_.reset();
}

void Training::put_back() {
  if (gradients_) {
    if (under_way_->what == Averaged::state || standing() == Standing::newcomer) return;
    gradients_->add(std::span<const float>(snapshot_).first(model_.parameters.size()),
                    under_way_->samples);
  }
  samples_since_ += under_way_->samples;
}

void Training::settle_state(const StepOutcome& outcome) {
  const std::size_t parameters = model_.parameters.size();
  const std::size_t statistics = model_.statistics.size();
  fetch_state(model_);
  if (outer_) {
    settle_anchor(outcome);
  } else {
    settle_parameters(outcome);
  }
  settle_estimates(outcome, parameters, model_.statistics);
  if (all_were_sound_) note_statistics();
  settle_estimates(outcome, parameters + statistics, averaged_memory());
  store_state(model_);
}

void Training::settle_parameters(const StepOutcome& outcome) {
  // The work of a newcomer began from nowhere. That of collective steps is in the gradients.
  const bool assigned = gradients_ || standing() == Standing::newcomer;
  const auto snapshot = std::span<const float>(snapshot_).first(model_.parameters.size());
  if (assigned) {
    assign_mean(outcome, 0, model_.parameters);
    assign_mean(outcome, 0, carried_);
    if (slow_momentum_) slow_momentum_->begin(model_.parameters, steps_begun_);
  } else {
    apply_outcome(outcome, snapshot, carried_, model_.parameters);
    const bool is_closing =
        plan_.steps > 0 && steps_begun_ >= plan_.steps;  // with the same for all
    if (slow_momentum_ && !is_closing && !went_back_) {
      const bool lone = under_way_->is_lone(outcome.report);
      slow_momentum_->settle(outcome, lone, carried_, model_.parameters);
    }
  }
  own_is_newest_ = replaced_nothing(outcome) && !went_back_;
}

void Training::settle_anchor(const StepOutcome& outcome) {
  const auto anchor = outer_->anchor();
  // When the run is over all are to hold the same: work that came too late is left out.
  const bool is_over = plan_.steps > 0 && steps_begun_ > plan_.steps;
  const bool keeps_work = !is_over && standing() != Standing::newcomer;
  for_each_element(outcome, 0, anchor.size(), [&](std::size_t i, ChunkOutcome chunk) {
    if (chunk == ChunkOutcome::kept) return;
    const float work = keeps_work ? model_.parameters[i] - anchor[i] : 0;
    anchor[i] = outcome.values[i];
    model_.parameters[i] = anchor[i] + work;
  });
}

// What the batches of a newcomer did to them belongs to a model that is gone.
void Training::settle_estimates(const StepOutcome& outcome, std::size_t begin,
                                std::span<float> own) {
  if (standing() == Standing::newcomer) return assign_mean(outcome, begin, own);
  apply_to_estimates(outcome, begin, snapshot_, own);
}

// The gradients of a newcomer, and what its optimizer keeps to itself, belong to that model, too.
void Training::forget_own_work() {
  if (gradients_) gradients_.emplace(model_.parameters.size());
  if (outer_) std::ranges::fill(model_.optimizer_state, 0.0f);
  std::ranges::fill(model_.own_memory, 0.0f);
  store_state(model_);
  samples_since_ = fresh_samples_ = 0;
}

void Training::settle_change(const StepOutcome& outcome) {
  // What this peer gave is the mean, if it gave anything.
  const bool lone = under_way_->is_lone(outcome.report) && under_way_->samples > 0;
  if (outer_) {
    model_.fetch(model_.parameters);
    outer_->take(outcome, lone, snapshot_, model_.parameters);
    model_.store(model_.parameters);
  } else if (lone || !replaced_nothing(outcome)) {
    take_gradients(outcome);
  }
}

// The step that everybody makes.
void Training::take_gradients(const StepOutcome& outcome) {
  std::copy_n(outcome.values.begin(), model_.gradients.size(), model_.gradients.begin());
  model_.store(model_.gradients);
  std::vector<float> move = std::exchange(latest_move_, {});  // also if the optimizer throws
  if (plan_.overlap == 0) return model_.optimizer_step();
  model_.fetch(model_.parameters);
  move.assign(model_.parameters.begin(), model_.parameters.end());
  model_.optimizer_step();
  model_.fetch(model_.parameters);
  for (std::size_t i = 0; i < move.size(); ++i) move[i] = model_.parameters[i] - move[i];
  latest_move_ = std::move(move);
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
  if (outer_) std::ranges::copy(outer_->anchor(), model_.parameters.begin());
  store_state(model_);
  if (!carried_.empty()) std::ranges::copy(model_.parameters, carried_.begin());
  note_statistics();
  latest_move_.clear();
  all_were_sound_ = true;
  own_is_newest_ = all_agreed_ = false;
  steps_begun_ = std::max(steps_begun_, step);
  if (slow_momentum_) slow_momentum_->begin(model_.parameters, step);
  age_.begin_anew(standing, steps_begun_ - step);
}

}  // namespace moshpit
