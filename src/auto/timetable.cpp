#include "auto/timetable.hpp"

#include <utility>

#include "auto/update_rule.hpp"

namespace moshpit {
namespace {

// Work that is handed over after its peer has stopped still weighs this share of its samples.
constexpr double least_share_of_samples = 0.1;
// Before a peer's first average. By then the others have updates to compare its own with.
constexpr std::uint64_t first_steps = 3;
// A single round must be so many times faster than the agreed costs, to be believed.
constexpr double beyond_noise = 4;
// A lone peer's packs copy the weights, which then wait for their turns.
constexpr std::uint32_t most_packed_alone = 4;

}  // namespace

Timetable::Timetable(const RunPlan& plan, std::span<const OwnChange> changes,
                     std::uint64_t steps_begun)
    : plan_(plan),
      changes_(changes),
      meter_(plan.fragments),
      turns_(plan.fragments),
      latest_fragment_(fragment_at(plan, steps_begun)) {}

void Timetable::batch_ended(double samples, bool counts, Time now) {
  ++local_steps_;
  position_.batch_ended(samples, counts, now);
  meter_.local_step_ended(now);
}

void Timetable::step_was_made(double samples, Time now) {
  ++steps_since_average_;
  samples_ += samples;
  position_.batch_was_good(samples);
  latest_batch_ = samples;
  latest_batch_ended_ = now;
}

void Timetable::take_back_samples(double samples) {
  samples_ = std::max(0.0, samples_ - samples);
  latest_batch_ = std::min(latest_batch_, samples_);
  position_.take_back(samples);
}

void Timetable::end() {
  position_.close();
  local_steps_given_ = local_steps_;
}

// Packing late keeps a change fresh, but another peer may begin its step a little early. A fragment
// with twice the steps of its last turn is packed at once: that turn was empty, or the averages
// have stalled and the expected times are wrong.
FragmentSet Timetable::fragments_due(Time now, bool is_outside) const {
  // Work for the last average is packed early only by a peer that may be too late for it.
  const bool is_punctual = !is_outside && meter_.longest_local_step() < wait_for_batch();
  if (is_punctual && saves_work() && !is_at_the_end()) return {};
  const Duration step = between_steps();
  const Time horizon = now + meter_.local_step() * 9 / 8 + period() / (4 * plan_.fragments);
  Time start = under_way_.empty() ? now : turns_[latest_fragment_].began + step;
  FragmentSet due;
  for (std::uint32_t ahead = 1; ahead <= plan_.fragments; ++ahead) {
    const std::uint32_t fragment = (latest_fragment_ + ahead) % plan_.fragments;
    const OwnChange& change = changes_[fragment];
    start = std::max({start, now, earliest_turn(fragment)});
    // Drifts cancel only in a mean that has them all, so such work is packed early and often.
    // After a turn that was late, the next one may come in half the time.
    const std::uint64_t latest = turns_[fragment].steps;
    const bool is_expected = change.steps_ahead() > (change.drifts() ? latest / 4 : 2 * latest) ||
                             change.steps_waiting() > 0;
    const bool has_room = !agreed_ || has_company() || ahead <= most_packed_alone;
    const bool is_near = is_outside ? ahead == 1 : has_room && (start <= horizon || is_expected);
    // While a step is late or put off, its fragment is packed again, ever less often.
    due[fragment] =
        is_near && (change.drifts() ? 12 : 3) * change.steps_ahead() > change.steps_waiting();
    // The closing steps may begin before the caller is back.
    if (is_at_the_end() && !is_outside) {
      due[fragment] = change.steps_ahead() > 0 || !change.has_work_in(plan_.codec);
    }
    start += step;
  }
  return due;
}

// A change is as old as the fragment's last turn, or as its local steps if they were held back.
Codec Timetable::codec_for(std::uint32_t fragment, Time now) const {
  if (!agreed_) return Codec::int1;
  if (turns_[fragment].was_missed) return cadence_for(agreed_->costs).codec;
  const auto time_of = [&costs = agreed_->costs](std::uint64_t steps) {
    return from_seconds(costs.local_step * static_cast<double>(steps));
  };
  const OwnChange& change = changes_[fragment];
  const Duration age = std::max(now - turns_[fragment].began,
                                time_of(change.steps_waiting() + change.steps_ahead()));
  return codec_after(agreed_->costs, std::min(age, time_of(position_.steps())));
}

bool Timetable::needs_average() const {
  return is_hurried_ || is_at_the_end() || steps_since_average_ >= plan_.overlap;
}

Duration Timetable::period() const {
  return agreed_ ? shortest_period(agreed_->costs) : Duration{0};
}

// From the beginning of one step to that of the next, if that is due.
Duration Timetable::between_steps() const {
  const Duration step = meter_.averaging_step();
  if (!can_overlap_ || !agreed_) return step;
  return std::clamp(period_of_link(agreed_->costs) / plan_.fragments, step / steps_at_once(plan_),
                    step);
}

// Near the end, the step under way may turn out to be the last one, and nobody would come.
bool Timetable::may_overlap(const RunSeen& run, std::uint64_t next) const {
  if (under_way_.size() >= steps_at_once(plan_) || !can_overlap_) return false;
  if (fragment_at(plan_, next) == under_way_.front()) return false;
  if (plan_.steps > 0 && next >= plan_.steps) return false;
  if (run.newest_step >= next) return run.newest_step == next;
  const auto margin = static_cast<std::uint64_t>(cadence().value_or(Cadence()).period_in_steps());
  return !is_hurried_ && between_steps() < meter_.averaging_step() && !is_at_the_end() &&
         !position_.is_last(position_.steps() + margin + 1);
}

// Where CPU time sets the period, the turns are spread over it, so that no local step has to make
// all passes.
Time Timetable::earliest_turn(std::uint32_t fragment) const {
  const Turn& turn = turns_[fragment];
  if (local_steps_ - turn.local_steps >= plan_.overlap) return turn.began;
  const Cadence planned = cadence().value_or(Cadence());
  if (planned.limit != CadenceLimit::cpu) return turn.began + period();
  const Duration idle = period() - planned.local_step;
  const std::uint32_t ahead = (fragment + plan_.fragments - latest_fragment_) % plan_.fragments;
  return std::max(turn.began + period(),
                  turns_[latest_fragment_].began + idle * ahead / plan_.fragments);
}

// The plan has one step for each fragment and optimizer step. More would end the run early.
std::optional<Time> Timetable::due_at(const RunSeen& run, std::uint64_t latest_step,
                                      bool is_held) const {
  if (!under_way_.empty() && !may_overlap(run, latest_step + 1)) return std::nullopt;
  if (run.newest_step > latest_step || is_hurried_) return run.now;
  const std::uint32_t next = fragment_at(plan_, latest_step + 1);
  const bool has_steps_left = latest_step / plan_.fragments < position_.steps();
  const bool has_reason = changes_[next].steps_waiting() >= (agreed_ ? 1 : first_steps) ||
                          is_held || has_steps_to_report(next);
  if (!has_steps_left || !has_reason) return std::nullopt;
  if (under_way_.empty()) return earliest_turn(next);
  return std::max(earliest_turn(next), turns_[latest_fragment_].began + between_steps());
}

// A batch counts gradually, over the time that the next one takes. So a peer has about the same
// weight in every step, and its work counts alike whichever step takes it.
double Timetable::samples_until(Time now) const {
  const Duration since = now - latest_batch_ended_;
  const Duration usual = meter_.local_step();
  return since >= usual ? samples_
                        : samples_ - latest_batch_ * (1 - seconds(since) / seconds(usual));
}

double Timetable::turn_begins(std::uint32_t fragment, Time now) {
  latest_fragment_ = fragment;
  under_way_.push_back(fragment);
  is_hurried_ = false;
  if (fragment == 0) position_.samples().turn_begins(now);
  const OwnChange& change = changes_[fragment];
  const Turn turn{now, local_steps_, samples_until(now), change.steps_waiting()};
  if (turns_[fragment].local_steps > 0) periods_.add(seconds(now - turns_[fragment].began));
  const double samples = turn.samples - std::exchange(turns_[fragment], turn).samples;
  local_steps_given_ = std::max(local_steps_given_, local_steps_ - change.steps_ahead());
  // The peer that has ended the run stops before the others, whose drift it must still cancel.
  const double steady =
      is_at_the_end() ? steady_samples_.median() : steady_samples_.add(fragment, samples);
  const double weight =
      std::max(drifts() ? steady : samples,
               least_share_of_samples * latest_batch_ * static_cast<double>(turn.steps));
  beyond_weight_ = drifts() ? samples - weight : 0;
  return weight;
}

// A peer that has missed a turn leaves the choice to its group, which takes the coarsest codec.
Tempo Timetable::tempo(std::uint32_t fragment, Time now) const {
  Tempo own{meter_.costs(), turns_[fragment].was_missed ? Codec::int4 : codec_for(fragment, now)};
  own.drifts = std::ranges::any_of(changes_, &OwnChange::drifts);
  position_.tell(own);
  return own;
}

bool Timetable::is_near_the_end() const {
  return has_company() && saves_work_for_the_end(position_.steps(), position_.last_step());
}

// Peers that drift would lose more without averages than they correct.
bool Timetable::saves_work() const { return is_near_the_end() && !drifts(); }

bool Timetable::may_be_last_pack() const {
  return saves_work() || (is_near_the_end() && meter_.longest_local_step() >= wait_for_batch());
}

// Peers that drift keep the proportions of the turns before, at the size of about one step. The
// very last turns are no measure, because the peers stop at different times.
double Timetable::last_weight(double samples) const {
  const double usual = steady_samples_.median() * position_.batch_share();
  if (!drifts()) return samples;
  if (usual <= 0) return latest_batch();
  return usual / std::max(1.0, cadence().value_or(Cadence()).period_in_steps());
}

// A turn's work is half a period old on average. After an early end it counts little too, because
// peers that stop at different times do not cancel each other's drift.
double Timetable::tail_share() const {
  const std::uint64_t now = position_.steps();
  const std::uint64_t last = is_at_the_end() ? now : position_.last_step();
  if (!drifts() || !has_company() || last == 0) return 1;
  const double period = cadence().value_or(Cadence()).period_in_steps();
  const auto left = static_cast<double>(last - std::min(now, last));
  return std::min(1.0, (left + period / 2) / steps_of_the_tail(last, period));
}

// Turns that take no work still count the samples, until they could hold up the last average.
bool Timetable::has_steps_to_report(std::uint32_t fragment) const {
  if (!saves_work() || local_steps_ == turns_[fragment].local_steps) return false;
  const double turn = cadence().value_or(Cadence()).period_in_steps() / plan_.fragments;
  return static_cast<double>(position_.steps()) + turn < static_cast<double>(position_.last_step());
}

Duration Timetable::wait_for_batch() const {
  return std::chrono::milliseconds(100) + from_seconds(agreed_ ? 2 * agreed_->costs.local_step : 0);
}

Duration Timetable::wait_before_closing() const {
  return wait_for_batch() + from_seconds(agreed_ ? 2 * agreed_->costs.copying : 0);
}

void Timetable::turn_ended(const StepOutcome& outcome, Duration computing) {
  under_way_.pop_front();
  can_overlap_ = outcome.review && outcome.review->can_overlap;
  if (!outcome.report.rounds.empty()) steps_since_average_ = 0;
  if (!outcome.report.rounds.empty() && outcome.review->provenance.tempo) {
    if (outcome.review->provenance.ends_run) position_.end_here();
    position_.hear(agreed_.emplace(*outcome.review->provenance.tempo));
    if (!outcome.review->is_outside) measure(outcome, computing);
  }
  if (is_at_the_end()) hurry();
}

// The agreed costs are from before the step. After a slow member has left, they would put off the
// next step by its period.
void Timetable::measure(const StepOutcome& outcome, Duration computing) {
  meter_.step_ended(outcome, computing);
  const double sending = meter_.costs().sending;
  if (!agreed_ || !meter_.has_group_shrunk() || sending == 0) return;
  if (agreed_->costs.sending > beyond_noise * sending) agreed_->costs.sending = sending;
}

void Timetable::state_arrived(std::uint64_t step, bool keeps_work, Time now) {
  for (Turn& turn : turns_) {
    if (!keeps_work) turn = {now - period(), local_steps_, samples_};
    turn.was_missed = true;
  }
  latest_fragment_ = fragment_at(plan_, step);
  steps_since_average_ = 0;
  meter_.forget_group();
}

void Timetable::begin_after(std::uint64_t step) {
  latest_fragment_ = fragment_at(plan_, step);
  position_.begin();
}

std::optional<Cadence> Timetable::cadence() const {
  return agreed_ ? std::optional(cadence_for(agreed_->costs)) : std::nullopt;
}

std::optional<Cadence> Timetable::observed_cadence() const {
  std::optional<Cadence> seen = cadence();
  const double period = periods_.median();
  if (!seen || period <= 0) return seen;
  const double bytes = static_cast<double>(seen->bytes_per_second) * seconds(seen->period);
  seen->bytes_per_second = static_cast<std::uint64_t>(bytes / period);
  seen->period = from_seconds(period);
  return seen;
}

}  // namespace moshpit
