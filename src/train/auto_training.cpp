#include "train/auto_training.hpp"

#include <algorithm>
#include <chrono>
#include <memory>
#include <utility>

#include "train/attachments.hpp"
#include "train/model_memory.hpp"
#include "train/step_effect.hpp"

namespace moshpit {
namespace {

// Work that is handed over after its peer has stopped still weighs this share of its samples.
constexpr double least_share_of_samples = 0.1;
// Before a peer's first average. By then the others have updates to compare its own with.
constexpr std::uint64_t first_steps = 3;
// A mean of many peers has less noise than a local step, and allows a somewhat longer step.
constexpr double lead_of_a_crowd = 0.125;
// The lead acts as a momentum, and a larger one would oscillate.
constexpr double largest_lead = 0.5;
// A peer that has missed no more keeps its local work.
constexpr std::uint64_t periods_forgiven = 3;

}  // namespace

AutoTraining::AutoTraining(const RunPlan& plan, TrainedModel model, std::uint64_t steps_begun,
                           Time now)
    : plan_(plan),
      shadow_(plan, std::move(model)),
      training_(plan, shadow_.trained(), steps_begun, Training::Standing::level, now),
      meter_(plan.fragments),
      follower_(plan),
      turns_(plan.fragments),
      latest_fragment_(fragment_at(plan, steps_begun)) {}

void AutoTraining::add_batch(double samples, Time now) {
  ++local_steps_;
  if (samples == 0) return;
  // Other peers' steps during this batch ran beside it, so it does not count on top of them.
  // A follower's steps count less than a member's, and must not hurry the run to its end.
  if (!is_last(position_before_batch_) && !training_.is_outside()) {
    training_.reach(position_before_batch_ + 1);
  }
  position_before_batch_ = training_.position();
  meter_.local_step_ended(now);
  if (!deferred_.add(model(), samples) && !has_finite_gradients(model())) {
    training_.skip_batches(1);
    return shadow_.repair_buffers();
  }
  deferred_.found_good();
  model().optimizer_step();
  shadow_.local_step_ended();
  ++steps_since_average_;
  samples_ += samples;
  latest_batch_ = samples;
  latest_batch_ended_ = now;
}

void AutoTraining::settle_batches() {
  const auto [good, bad] = deferred_.settle(model());
  if (bad.batches == 0) return;
  training_.skip_batches(bad.batches);
  shadow_.take_back_steps(bad.batches);
  samples_ = std::max(0.0, samples_ - bad.samples);
  latest_batch_ = std::min(latest_batch_, samples_);
}

std::optional<std::size_t> AutoTraining::exchange(Time now) {
  const FragmentSet due = fragments_due(now);  // once, because a step may begin during the wait
  for (std::uint32_t i = 0; i < plan_.fragments; ++i) {
    if (due[i] && !shadow_.is_held(i) && !shadow_.replaces_model()) settle_batches();
  }
  const bool has_worked = shadow_.exchange(due);
  if (is_last(training_.position())) hurry();  // to tell the others
  return has_worked ? std::optional(due.count()) : std::nullopt;
}

void AutoTraining::exchange_all() {
  settle_batches();
  for (std::uint32_t i = 0; i < plan_.fragments; ++i) shadow_.hold(i, false);
  shadow_.exchange(FragmentSet().set());
}

void AutoTraining::replace_model() {
  shadow_.follow_discard();
  shadow_.replace_model();
  latest_fragment_ = fragment_at(plan_, training_.steps_begun());
  position_before_batch_ = training_.position();
  shadow_.thaw();
  shadow_.exchange({});  // last, because a step may begin in its callbacks
}

// Handing a fragment over late keeps it fresh, but another peer may begin its step a little early.
// One that has missed its turn is handed over at once, so that it cannot miss them all.
FragmentSet AutoTraining::fragments_due(Time now) const {
  const Duration step = between_steps();
  const Time horizon = now + meter_.local_step() * 9 / 8 + period() / (4 * plan_.fragments);
  Time start = training_.is_under_way() ? turns_[latest_fragment_].began + step : now;
  FragmentSet due;
  for (std::uint32_t ahead = 1; ahead <= plan_.fragments; ++ahead) {
    const std::uint32_t fragment = (latest_fragment_ + ahead) % plan_.fragments;
    start = std::max({start, now, earliest_turn(fragment)});
    const bool is_near =
        training_.is_outside() ? ahead == 1 : start <= horizon || turns_[fragment].steps == 0;
    // While a step is late, its fragment is handed over again, ever less often.
    due[fragment] =
        is_near && 3 * shadow_.steps_ahead(fragment) > shadow_.steps_handed_over(fragment);
    // The closing steps may begin before the caller is back.
    if (is_last(training_.position()) && shadow_.steps_ahead(fragment) > 0) due.set(fragment);
    start += step;
  }
  return due;
}

Duration AutoTraining::period() const {
  return agreed_ ? shortest_period(agreed_->costs) : Duration{0};
}

// From the beginning of one step to that of the next, if that is due.
Duration AutoTraining::between_steps() const {
  const Duration step = meter_.averaging_step();
  if (!can_overlap_ || !agreed_) return step;
  return std::clamp(period_of_link(agreed_->costs) / plan_.fragments, step / 2, step);
}

// Near the end, the step under way may turn out to be the last one, and nobody would come.
bool AutoTraining::may_begin(const Run& run) const {
  if (under_way_.empty()) return !is_over(run);
  if (under_way_.size() >= steps_at_once(plan_) || !can_overlap_) return false;
  const std::uint64_t next = training_.latest_step() + 1;
  if (fragment_at(plan_, next) == under_way_.front() || (plan_.steps > 0 && next >= plan_.steps))
    return false;
  if (run.newest_step >= next) return run.newest_step == next;
  const auto margin = static_cast<std::uint64_t>(cadence().value_or(Cadence()).period_in_steps());
  return !is_hurried_ && between_steps() < meter_.averaging_step() &&
         !is_last(training_.position() + margin + 1);
}

Time AutoTraining::earliest_turn(std::uint32_t fragment) const {
  const Turn& turn = turns_[fragment];
  const bool is_overdue = local_steps_ - turn.local_steps >= plan_.overlap;
  return is_overdue ? turn.began : turn.began + period();
}

bool AutoTraining::is_last(std::uint64_t position) const {
  return plan_.steps > 0 && position >= last_position(plan_);
}

bool AutoTraining::must_wait(const Run& run) const {
  if (!training_.is_under_way() && !due_at(run)) return false;
  return is_hurried_ || is_last(training_.position()) || steps_since_average_ >= plan_.overlap;
}

// The plan has one step for each fragment and optimizer step. More would end the run early.
std::optional<Time> AutoTraining::due_at(const Run& run) const {
  if (!may_begin(run)) return std::nullopt;
  const std::uint64_t begun = training_.latest_step();
  if (run.newest_step > begun || is_hurried_) return run.now;
  const std::uint32_t next = fragment_at(plan_, begun + 1);
  const bool has_steps_left = begun / plan_.fragments < training_.position();
  const bool has_reason =
      shadow_.steps_handed_over(next) >= (agreed_ ? 1 : first_steps) || shadow_.is_held(next);
  if (!has_steps_left || !has_reason) return std::nullopt;
  if (under_way_.empty()) return earliest_turn(next);
  return std::max(earliest_turn(next), turns_[latest_fragment_].began + between_steps());
}

// A batch counts gradually, over the time that the next one takes. So a peer has about the same
// weight in every step, and its work counts alike whichever step takes it.
double AutoTraining::samples_until(Time now) const {
  const Duration since = now - latest_batch_ended_;
  const Duration usual = meter_.local_step();
  return since >= usual ? samples_
                        : samples_ - latest_batch_ * (1 - seconds(since) / seconds(usual));
}

LocalWork AutoTraining::take_work(std::uint32_t fragment, Time now) {
  const std::uint64_t steps = shadow_.take_steps(fragment);
  const Turn turn{now, local_steps_, samples_until(now), steps};
  const double samples = turn.samples - std::exchange(turns_[fragment], turn).samples;
  local_steps_given_ = std::max(local_steps_given_, local_steps_ - shadow_.steps_ahead(fragment));
  return {std::max(samples, least_share_of_samples * latest_batch_ * static_cast<double>(steps)),
          steps};
}

// A change is as old as the fragment's last turn, or as its local steps if they were held back.
// A peer that has missed that turn leaves the choice to its group, which takes the coarsest codec.
Codec AutoTraining::codec_for(std::uint32_t fragment, Time now) const {
  if (turns_[fragment].was_missed) return Codec::int4;
  if (!agreed_) return Codec::int1;
  const auto time_of = [this](std::uint64_t steps) {
    return from_seconds(agreed_->costs.local_step * static_cast<double>(steps));
  };
  const Duration age =
      std::max(now - turns_[fragment].began, time_of(shadow_.steps_handed_over(fragment)));
  return codec_after(agreed_->costs, std::min(age, time_of(training_.position())));
}

// A follower leaves out whole periods, so that its fragments still take turns.
std::uint64_t AutoTraining::next_step(const Run& run) const {
  const std::uint64_t next = training_.latest_step() + 1;
  const std::uint64_t missed = std::max(next, run.newest_step) - next;
  return next + missed - (training_.is_outside() ? missed % plan_.fragments : 0);
}

StepRequest AutoTraining::begin(const Run& run) {
  const std::uint64_t number = next_step(run);
  latest_fragment_ = fragment_at(plan_, number);
  is_hurried_ = false;
  const Codec codec = codec_for(latest_fragment_, run.now);
  const Duration since = run.now - turns_[latest_fragment_].began;
  training_.add_work(latest_fragment_, take_work(latest_fragment_, run.now));
  StepRequest request = training_.begin({std::min(number, run.newest_step), false, run.now});
  shadow_.follow_discard();
  turns_[latest_fragment_].weight = request.weight;
  under_way_.push_back(latest_fragment_);
  if (!training_.is_outside()) follower_.mix_into(request, since);
  Submission submission = *request.submission;
  submission.overlaps = under_way_.size() > 1;
  submission.provenance.tempo = Tempo{meter_.costs(), codec, training_.position()};
  request.submission = std::make_shared<const Submission>(std::move(submission));
  return request;
}

// Returns EndedStep::lead. Dropping late work would lower the learning rate, so as many steps are
// made up for at the pace of the mean, which has less noise.
double AutoTraining::expect_average(std::uint32_t fragment, const StepOutcome& outcome) {
  const Turn& turn = turns_[fragment];
  const double all = outcome.review->samples;
  const bool is_shared = turn.steps > 0 && contains_all_of_mine(outcome) && all > turn.weight;
  const double share_of_others = is_shared ? 1 - turn.weight / all : 0;
  shadow_.expect_average(fragment, share_of_others);
  if (!is_shared) return 0;
  const double dropped = shadow_.take_steps_dropped(fragment) / static_cast<double>(turn.steps);
  return std::min(largest_lead, dropped + lead_of_a_crowd * share_of_others);
}

void AutoTraining::settle(StepOutcome outcome, Duration computing) {
  const std::uint32_t fragment = under_way_.front();
  under_way_.pop_front();
  double lead = 0;
  can_overlap_ = outcome.review && outcome.review->can_overlap;
  if (outcome.review) note_attendance(*outcome.review, fragment);
  if (!outcome.report.rounds.empty()) {
    const Review& review = *outcome.review;
    steps_since_average_ = 0;
    if (is_shared(outcome) && !review.is_outside && !review.is_behind)
      shared_step_ = outcome.report.step;
    // An outdated anchor would take the model back until the next period brings the state.
    shadow_.hold(fragment, review.is_behind && !review.is_ahead);
    if (review.provenance.tempo) {
      agreed_ = review.provenance.tempo;
      training_.reach(agreed_->position);
      if (!review.is_outside) meter_.step_ended(outcome, computing);
    }
    if (!replaced_nothing(outcome) || !review.state.empty()) {
      lead = expect_average(fragment, outcome);
    }
  }
  training_.settle(std::move(outcome), lead);
  shadow_.follow_discard();
  if (is_last(training_.position())) hurry();
}

void AutoTraining::note_attendance(const Review& review, std::uint32_t fragment) {
  training_.set_outside(review.is_outside);
  if (review.run_state) arrival_ = review.run_state;
  if (review.is_too_old)
    unused_steps_ += static_cast<double>(turns_[fragment].steps) / plan_.fragments;
  for (const auto& work : review.follower_work) follower_.add(work);
}

// The local work is dropped if it began from an outdated or rounded model.
bool AutoTraining::take_up_arrival(Time now) {
  if (!arrival_ || !under_way_.empty()) return false;
  const RunState state = *std::move(arrival_);
  arrival_.reset();
  Attachments(shadow()).load_from_end_of(state.values);
  const bool keeps_work = shared_step_ && !training_.is_outside() &&
                          state.step <= *shared_step_ + periods_forgiven * plan_.fragments;
  for (std::uint32_t i = 0; i < plan_.fragments; ++i) {
    shadow_.hold(i, false);
    if (keeps_work) shadow_.expect_average(i, 0);
    if (!keeps_work) turns_[i] = {now - period(), local_steps_, samples_};
    turns_[i].was_missed = true;
  }
  if (keeps_work) {
    training_.rebase(state);
  } else {
    training_.take_up(state);
    shadow_.replace_model();
    follower_.clear();
  }
  latest_fragment_ = fragment_at(plan_, training_.steps_begun());
  steps_since_average_ = 0;
  return true;
}

bool AutoTraining::has_agreed_on_end() const {
  return agreed_ && is_last(agreed_->position) && !training_.is_outside();
}

bool AutoTraining::is_over(const Run& run) const {
  return (has_agreed_on_end() && !training_.is_under_way()) || training_.is_over(run);
}

bool AutoTraining::shares_its_state() const {
  return agreed_ && agreed_->costs.has_company && plan_.fragments > 1 && !training_.is_outside() &&
         !is_last(training_.position());
}

Duration AutoTraining::wait_before_closing() const {
  return std::chrono::milliseconds(100) + from_seconds(agreed_ ? 2 * agreed_->costs.local_step : 0);
}

void AutoTraining::prepare_closing() {
  const std::uint64_t last = last_position(plan_);
  for (std::uint32_t fragment = 0; fragment < plan_.fragments; ++fragment) {
    const std::uint64_t steps = shadow_.take_steps(fragment);
    // Without a weight, the residual would not be sent.
    training_.add_work(fragment,
                       {latest_batch_ * std::max(1.0, static_cast<double>(steps)), steps});
  }
  local_steps_given_ = local_steps_;
  if (has_agreed_on_end()) training_.skip_to_last_step();
  training_.reach(last);
}

double AutoTraining::progress(const Run& run) const {
  if (plan_.steps == 0) return 0;
  if (is_last(training_.position()) || is_over(run)) return 1;
  return static_cast<double>(training_.position()) / static_cast<double>(last_position(plan_));
}

std::optional<Cadence> AutoTraining::cadence() const {
  return agreed_ ? std::optional(cadence_for(agreed_->costs)) : std::nullopt;
}

}  // namespace moshpit
