#include "replica/attendance.hpp"

#include <algorithm>
#include <chrono>

namespace moshpit {
namespace {

// Long enough for the rounds to repair a replica. Meanwhile a peer makes no new detour, and a
// replay waits for a donor that is being repaired.
constexpr Duration time_to_repair = std::chrono::seconds(10);
// While a peer asks for a replay, quick members move on to another fragment, and its step comes
// back. If it asked again for the next one, it would be late each time.
constexpr Duration answers_last = std::chrono::seconds(1);
// Before a follower tries the rounds again. It doubles each time, because a trial costs everybody.
constexpr Duration least_following = std::chrono::seconds(15);
// A follower exchanges the model at most once in so many periods, which spares its sponsor's link.
// One that could do so more often is fast enough for the rounds.
constexpr int periods_of_a_cycle = 2;
// A sponsor can fail during the first download. Each further try may cost a whole download.
constexpr int sponsors_tried = 3;
// For a late peer to hear of the run's end, and to ask for the final state.
constexpr Duration late_peer_asks_within = std::chrono::seconds(15);
// In units of Replay::longest_wait(). If no leader has answered after two, a peer that is level
// joins the members anyway. It gets one more to be level again at such a moment.
constexpr int waits_until_uninvited = 2;
constexpr int waits_if_once_level = waits_until_uninvited + 1;

}  // namespace

// From the last step on, a peer needs only the final state, which it downloads.
bool Attendance::is_ending(const Moment& moment) const {
  return last_step_ > 0 && moment.newest_step >= last_step_;
}

// --- steps ---

// A detour begins from a settled replica, and the steps after it begin from the state that it
// brings. So a step that overlaps with one is handed back.
Attendance::Route Attendance::route(const Step& step, const Moment& moment) {
  if (detour_.phase == Phase::brought_state) {
    if (step.overlaps) return Route::back;
    detour_ = {};
  }
  const bool is_diverted = needs_detour(step, moment);
  if (is_diverted && !is_idle()) return Route::back_when_idle;
  ++under_way_;
  return is_diverted ? Route::detour : Route::rounds;
}

bool Attendance::needs_detour(const Step& step, const Moment& moment) const {
  if (!step.is_periodic) return false;
  if (state_ != State::member || detour_.phase != Phase::none) return true;
  if (must_stay(moment.now) || is_ending(moment) || !moment.has_company) return false;
  const bool has_just_asked = is_idle() && moment.now < trusts_answers_until_;
  return moment.has_slow_link ||
         (!has_just_asked && footing_.is_in_doubt(step.number - under_way_));
}

// --- a member ---

// A step compares one fragment, so a replica is proven after a common step for each of them.
Attendance::Duties Attendance::step_ended(const StepReport& report, bool differs,
                                          const Moment& moment) {
  const bool is_common = footing_.step_ended(report) && !differs;
  trusts_answers_until_ = {};
  unproven_ = is_common ? std::max(unproven_, 1U) - 1 : fragments_;
  return {.shares_result = is_common,
          .serves = unproven_ == 0 && !must_stay(moment.now) && !moment.has_slow_link,
          .keeps_follower = footing_.steps_apart() <= fragments_};
}

void Attendance::closing_step_ended(Time now) {
  latest_closing_step_ = now;
  footing_.drop_base();
}

bool Attendance::note(const RunState& replica, const Moment& moment) {
  if (state_ != State::member || is_ending(moment)) return false;
  footing_.note(replica);
  return true;
}

bool Attendance::expects_late_peer(Time now) const {
  return now < latest_closing_step_ + late_peer_asks_within;
}

// --- a detour ---

bool Attendance::joins(const RunState& own, const Moment& moment) {
  if (is_ending(moment)) return false;
  footing_.note(own);
  return true;
}

// Without a state, a plain download follows, so the peer's own replica counts no longer.
Attendance::Arrival Attendance::joined(bool has_state, const Moment& moment) {
  footing_ = {};
  return end_detour(has_state, moment);
}

// A link that cannot carry the results cannot replay them either. A peer that is still following
// has lost its sponsor, and its link is as slow as before.
void Attendance::begin_detour(const Moment& moment) {
  const bool was_following = state_ == State::following;
  const bool is_slow = was_following || (moment.has_slow_link && !must_stay(moment.now));
  if (was_following) state_ = State::catching_up;
  detour_ = {.phase = is_slow ? Phase::seeking_sponsor : Phase::replaying};
}

// The replay or the follower has taken what it needs of the base.
void Attendance::stand_aside() {
  state_ = State::catching_up;
  footing_.drop_base();
}

// A peer that is cut off has asked nobody, and tries again once it is connected.
Attendance::Arrival Attendance::end_detour(bool has_state, const Moment& moment) {
  const bool found_no_sponsor = detour_.phase == Phase::seeking_sponsor && !has_state;
  if (found_no_sponsor && moment.has_company) stays_until_ = moment.now + time_to_repair;
  const bool has_come_in = state_ == State::catching_up && !is_ending(moment);
  const bool goes_on = state_ == State::member && !has_state;
  if (has_come_in) state_ = State::member;
  if (goes_on && moment.has_company) trusts_answers_until_ = moment.now + answers_last;
  detour_ = {.phase = has_state ? Phase::brought_state : Phase::none};
  if (has_state) {
    footing_ = {};
    unproven_ = 0;
  }
  return {.is_outside = state_ != State::member, .has_come_in = has_come_in, .goes_on = goes_on};
}

// --- its replay ---

bool Attendance::goes_on_replaying(const Moment& moment) const {
  return is_replaying() && !is_ending(moment);
}

// Members refuse for a moment after a failed round. A replay that has begun waits that out.
void Attendance::seek_donor(bool has_begun, Time now) {
  detour_.seeks_donor_since = now;
  detour_.seeks_donor_until = has_begun ? now + time_to_repair : now;
}

bool Attendance::seeks_donor_again(bool has_donor, const Moment& moment) {
  if (has_donor) detour_.near_since += moment.now - detour_.seeks_donor_since;
  return !has_donor && !is_ending(moment) && moment.now < detour_.seeks_donor_until;
}

void Attendance::came_near(Duration longest_wait, Time now) {
  detour_.near_since = now;
  detour_.longest_wait = longest_wait;
}

// The members send a listener their later results, so the replay need not reach them.
bool Attendance::takes_state(std::optional<std::uint64_t> step,
                             std::optional<std::uint64_t> awaited_after, Time now) {
  if (step && awaited_after && *step >= *awaited_after) return true;
  const Duration spent = now - detour_.near_since;
  if (step && spent > waits_until_uninvited * detour_.longest_wait) {
    stays_until_ = now + time_to_repair;
    return true;
  }
  if (step) detour_.was_level = true;
  if (spent > (detour_.was_level ? waits_if_once_level : 1) * detour_.longest_wait) fell_behind();
  return false;
}

// --- a follower ---

bool Attendance::tries_sponsor(const Moment& moment) {
  if (detour_.phase != Phase::seeking_sponsor || is_ending(moment)) return false;
  return ++detour_.sponsors_asked <= sponsors_tried;
}

void Attendance::began_to_follow(Time now) {
  state_ = State::following;
  follows_since_ = now;
  follows_for_ = std::max(least_following, 2 * follows_for_);
}

bool Attendance::stops_following(Duration cycle, Duration period, Time now, bool is_worth_it) {
  const bool is_fast = cycle > Duration{0} && (is_worth_it || cycle < periods_of_a_cycle * period);
  if (!is_fast || now < follows_since_ + follows_for_) return false;
  state_ = State::catching_up;
  return true;
}

Duration Attendance::shortest_exchange(Duration period) const {
  return periods_of_a_cycle * period / fragments_;
}

}  // namespace moshpit
