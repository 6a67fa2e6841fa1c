#include "replica/attendance.hpp"

#include <algorithm>
#include <chrono>
#include <utility>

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
// A peer that has entered through a helper has its first tunnels by then.
constexpr Duration time_to_link = std::chrono::seconds(2);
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

Attendance::Actions Attendance::on(const Event& event, const Moment& moment) {
  return std::visit([&](const auto& one) { return take(one, moment); }, event);
}

// --- steps ---

// A detour begins from a settled replica, and the steps after it begin from the state that it
// brings. So a step that overlaps with one is handed back.
Attendance::Actions Attendance::take(const StepAsked& step, const Moment& moment) {
  if (detour_.phase == Phase::brought_state) {
    if (step.overlaps) return {Next::back};
    detour_ = {};
  }
  const bool is_diverted = needs_detour(step, moment);
  if (is_diverted && !is_idle()) return {Next::back_when_idle};
  ++under_way_;
  if (!is_diverted) return {Next::rounds};
  if (state_ != State::following) return begin_detour(moment);
  const bool is_fast = step.cycle > Duration{0} &&
                       (step.is_worth_it || step.cycle < periods_of_a_cycle * step.period);
  if (!is_fast || moment.now < follows_since_ + follows_for_) return {Next::exchange};
  state_ = State::catching_up;
  return begin_detour(moment);
}

Attendance::Actions Attendance::take(const StepLeft& /*step*/, const Moment& /*moment*/) {
  --under_way_;
  return {};
}

bool Attendance::needs_detour(const StepAsked& step, const Moment& moment) const {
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
  if (!is_common) unproven_from_ = std::min(report.step, unproven_from_.value_or(report.step));
  if (unproven_ == 0) unproven_from_.reset();
  return {.shares_result = is_common,
          .serves = unproven_ == 0 && !must_stay(moment.now) && !moment.has_slow_link,
          .keeps_follower = footing_.steps_apart() <= fragments_};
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

Attendance::Actions Attendance::take(const Started& start, const Moment& moment) {
  if (is_ending(moment)) return {Next::back};
  footing_.note({.values = {}, .work = start.work});
  const Actions actions = begin_detour(moment, true);
  if (!start.is_linked && moment.newest_step > 0) detour_.links_by = moment.now + time_to_link;
  return actions;
}

// A link that cannot carry the results cannot replay them either. A peer that is still following
// has lost its sponsor, and its link is as slow as before.
Attendance::Actions Attendance::begin_detour(const Moment& moment, bool is_start) {
  const bool was_following = state_ == State::following;
  const bool is_slow = was_following || (moment.has_slow_link && !must_stay(moment.now));
  if (was_following) state_ = State::catching_up;
  detour_ = {.phase = Phase::replaying, .is_start = is_start};
  if (is_ending(moment)) return end_without_state(moment);
  return is_slow ? seek_sponsor(moment) : Actions{Next::replay};
}

Attendance::Actions Attendance::end_with_state(Next next, const Moment& moment) {
  if (state_ == State::catching_up && !is_ending(moment)) state_ = State::member;
  detour_ = {.phase = Phase::brought_state};
  footing_ = {};
  unproven_ = 0;
  unproven_from_.reset();
  return {next};
}

// A peer that is cut off has asked nobody, and tries again once it is connected.
Attendance::Actions Attendance::end_without_state(const Moment& moment) {
  const Detour detour = std::exchange(detour_, {});
  if (detour.is_start) footing_ = {};  // a plain download replaces its replica
  if (detour.phase == Phase::seeking_sponsor && moment.has_company)
    stays_until_ = moment.now + time_to_repair;
  if (state_ == State::member) {
    if (moment.has_company) trusts_answers_until_ = moment.now + answers_last;
    return {Next::rounds};
  }
  if (!is_ending(moment)) state_ = State::member;
  return {Next::report};
}

// --- its replay ---

// Members refuse for a moment after a failed round. A replay that has begun waits that out.
Attendance::Actions Attendance::take(const Replayed& replay, const Moment& moment) {
  if (is_ending(moment)) return end_without_state(moment);
  const bool listens = detour_.phase == Phase::listening;
  if (!replay.has_donor && !listens && moment.now < detour_.links_by)
    return {.next = Next::replay, .waits = true};
  const std::optional<Time> lacked = std::exchange(detour_.lacks_donor_since, std::nullopt);
  const Time since = lacked.value_or(moment.now - replay.sought);
  if (replay.has_donor) {
    detour_.near_since += moment.now - since;
    return listens ? draw_level(replay, moment) : come_near(replay, moment);
  }
  if (!(lacked || replay.waits_for_donor) || moment.now >= since + time_to_repair)
    return end_without_state(moment);
  detour_.lacks_donor_since = since;
  return {.next = listens ? Next::listen : Next::replay, .waits = true};
}

Attendance::Actions Attendance::come_near(const Replayed& replay, const Moment& moment) {
  if (replay.is_near) {
    detour_.phase = Phase::listening;
    detour_.near_since = moment.now;
    detour_.longest_wait = replay.longest_wait;
    return {Next::listen};
  }
  if (replay.pace == Pace::hopeless) return fall_behind(moment);
  const bool was_member = std::exchange(state_, State::catching_up) == State::member;
  return {.next = Next::replay,
          .waits = true,
          .stands_aside = was_member,
          .asks_for_longer_period = replay.pace == Pace::needs_longer_period};
}

// Nobody waits for a listener, so it may take its time for as long as its goal hardly moves.
Attendance::Actions Attendance::draw_level(const Replayed& replay, const Moment& moment) {
  if (replay.goal && replay.step >= replay.goal) return end_with_state(Next::take_replay, moment);
  if (!detour_.first_goal) detour_.first_goal = replay.goal;
  if (replay.goal && *replay.goal <= *detour_.first_goal + fragments_ && !replay.step)
    detour_.near_since = moment.now;
  const Duration spent = moment.now - detour_.near_since;
  if (replay.step && spent > waits_until_uninvited * detour_.longest_wait) {
    stays_until_ = moment.now + time_to_repair;
    return end_with_state(Next::take_replay, moment);
  }
  if (replay.step) detour_.was_level = true;
  if (spent > (detour_.was_level ? waits_if_once_level : 1) * detour_.longest_wait)
    return fall_behind(moment);
  return {.next = Next::listen, .waits = true};
}

// The members make results faster than the replay gets them.
Attendance::Actions Attendance::fall_behind(const Moment& moment) {
  state_ = State::catching_up;
  return {.next = seek_sponsor(moment).next, .stands_aside = true};
}

// --- a follower ---

Attendance::Actions Attendance::seek_sponsor(const Moment& moment) {
  detour_.phase = Phase::seeking_sponsor;
  if (is_ending(moment) || ++detour_.sponsors_asked > sponsors_tried)
    return end_without_state(moment);
  return {Next::seek_sponsor};
}

Attendance::Actions Attendance::take(const SponsorSought& sponsor, const Moment& moment) {
  if (!sponsor.is_found) return end_without_state(moment);
  state_ = State::catching_up;
  return {.next = Next::fetch_state, .stands_aside = true};
}

Attendance::Actions Attendance::take(const StateFetched& state, const Moment& moment) {
  if (!state.is_here) return seek_sponsor(moment);
  state_ = State::following;
  follows_since_ = moment.now;
  follows_for_ = std::max(least_following, 2 * follows_for_);
  return end_with_state(Next::report, moment);
}

Attendance::Actions Attendance::take(const Exchanged& exchange, const Moment& moment) {
  return exchange.has_succeeded ? Actions{Next::report} : begin_detour(moment);
}

Duration Attendance::shortest_exchange(Duration period) const {
  return periods_of_a_cycle * period / fragments_;
}

}  // namespace moshpit
