#include "peer/attendance.hpp"

#include <algorithm>
#include <chrono>
#include <fmt/format.h>
#include <memory>
#include <utility>

namespace moshpit {
namespace {

// For the rounds to repair a replica.
constexpr Duration time_in_rounds = std::chrono::seconds(10);
// Before a follower tries the rounds again. It doubles each time, because a trial costs everybody.
constexpr Duration least_following = std::chrono::seconds(15);
// A follower exchanges the model at most once in so many periods, which spares its sponsor's link.
// One that could do so more often is fast enough for the rounds.
constexpr int periods_of_a_cycle = 2;
constexpr int sponsors_tried = 3;
// For a late peer to hear of the run's end, and to ask for the final state.
constexpr Duration late_peer_asks_within = std::chrono::seconds(15);

// On a grid, rounds do not overlap, and each takes a member about three exchanges of a follower.
std::uint32_t exchanges_of_a_step(const Grid& grid) {
  return grid.dimensions() > 1 ? 3 * grid.dimensions() : 1;
}

StepOutcome without_rounds(Review review) {
  StepOutcome outcome;
  outcome.review = std::make_shared<const Review>(std::move(review));
  return outcome;
}

}  // namespace

Attendance::Attendance(Network& network, const RunPlan& plan, Averager& averager,
                       MemberProgress& progress)
    : network_(network),
      averager_(averager),
      progress_(progress),
      layout_(plan),
      server_(network, layout_,
              [this](const PeerId& says, RoundTime time) { slow_members_.hear(says, time); }),
      idle_(network.loop()) {}

void Attendance::note(const RunState& replica) {
  if (!is_replica(layout_.plan(), replica) || is_aside_ || is_ending()) return;
  footing_.note(replica);
  server_.log().note(replica);
}

bool Attendance::is_ending() const {
  return layout_.plan().steps > 0 && averager_.newest_step() >= layout_.plan().steps;
}

bool Attendance::expects_late_peer() const {
  return server_.has_visitors() && now() < latest_closing_step_ + late_peer_asks_within;
}

std::optional<DownloadProgress> Attendance::download_progress() const {
  return replayer_ && replayer_->replay().has_donor() ? replayer_->replay().progress(now())
                                                      : downloaded_;
}

// --- in the rounds ---

void Attendance::step_ended(const StepReport& report, Admission& admission, Review& review) {
  if (!review.provenance.tempo) {
    latest_closing_step_ = now();
    return close();
  }
  const bool is_common = footing_.step_ended(report) && !review.is_behind && !review.is_ahead;
  if (is_common && !admission.was_repaired()) {
    server_.log().add(report.step, admission.take_results(), now());
  } else {
    server_.log().forget_until(report.step);
  }
  for (const RoundReport& round : report.rounds) {
    tell_late_members(round, admission.is_narrowest(), review.provenance.tempo->costs);
  }
  unproven_ = is_common ? std::max(unproven_, 1U) - 1 : layout_.plan().fragments;
  server_.set_open(unproven_ == 0 && now() >= stays_until_ && !slow_members_.sets_the_pace());
  if (footing_.steps_apart() > layout_.plan().fragments) server_.dismiss_follower();
  review.follower_work = server_.step_ended(report, review.provenance);
}

void Attendance::tell_late_members(const RoundReport& round, bool is_narrowest,
                                   const Costs& costs) {
  const ReplicaQuestion late{ReplicaQuestion::Kind::late, round.time.round, round.time.step};
  for (const PeerId& member : slow_members_.round_ended(round, is_narrowest, costs)) {
    network_.tell(member, Protocol::replica, encode(late), Priority::control);
  }
}

void Attendance::leave_rounds() {
  if (--under_way_ == 0) idle_.set();
}

bool Attendance::needs_detour(const StepRequest& request) const {
  if (!request.submission || !request.submission->provenance.tempo) return false;
  if (is_aside_ || is_on_detour_) return true;
  if (now() < stays_until_ || is_ending() || !averager_.anybody_there()) return false;
  return sets_the_pace() || footing_.is_in_doubt(averager_.coming_step(request.step) - under_way_);
}

// A detour begins from a settled replica, so a step beside another one is handed back.
Task<std::optional<StepOutcome>> Attendance::divert(StepRequest request) {
  const bool overlaps = request.submission && request.submission->overlaps;
  if (overlaps && has_brought_state_) co_return StepOutcome();
  has_brought_state_ = false;
  const bool is_needed = needs_detour(request);
  if (is_needed && under_way_ > 0) {
    co_await idle_.wait();  // the other step has its deadlines
    co_return StepOutcome();
  }
  ++under_way_;
  idle_.reset();
  if (!is_needed) co_return std::nullopt;
  is_on_detour_ = true;
  auto outcome = co_await detour(std::move(request));
  is_on_detour_ = false;
  if (outcome) leave_rounds();
  co_return outcome;
}

// --- outside ---

Task<Review> Attendance::join(RunState own) {
  if (is_ending() || !is_replica(layout_.plan(), own)) co_return Review();
  footing_.note(own);
  auto state = co_await return_to_run();
  footing_ = {};
  Review review = conclude(std::move(state));
  // A plain download follows, which nobody is to wait for.
  if (!review.run_state && averager_.has_asked()) averager_.stand_aside();
  co_return review;
}

Task<std::optional<StepOutcome>> Attendance::detour(StepRequest request) {
  if (follower_) {
    auto outcome = co_await follow(*follower_, std::move(request));
    if (outcome) co_return outcome;
    follower_.reset();
  }
  auto state = co_await return_to_run();
  if (!state && !is_aside_) co_return std::nullopt;
  co_return without_rounds(conclude(std::move(state)));
}

Task<std::optional<RunState>> Attendance::return_to_run() {
  server_.set_open(false);
  is_too_slow_ = is_too_slow_ || sets_the_pace();
  if (!is_too_slow_) {
    auto replayed = co_await replay();
    if (!is_too_slow_) co_return replayed;
  }
  auto state = co_await begin_to_follow();
  if (state) co_return state;
  follower_.reset();
  is_too_slow_ = false;
  stays_until_ = now() + time_in_rounds;
  co_return std::nullopt;
}

// Without a state, the peer goes to the rounds as it is, and its group repairs it. At the run's end
// it downloads the final state instead.
Review Attendance::conclude(std::optional<RunState> state) {
  Review review;
  review.is_outside = follower_ || (is_aside_ && is_ending());
  if (is_aside_ && !review.is_outside) averager_.ask_to_be_awaited();
  is_aside_ = review.is_outside;
  if (!is_aside_) progress_.turn_to(Activity::training);
  if (!state) return review;
  close();
  footing_ = {};
  unproven_ = 0;
  has_brought_state_ = true;
  review.run_state = std::move(state);
  return review;
}

void Attendance::close() {
  server_.dismiss_follower();
  server_.log().clear();
  footing_.drop_base();
}

void Attendance::stand_aside() {
  is_aside_ = true;
  slow_members_ = {};
  close();
  averager_.stand_aside();
  progress_.turn_to(Activity::downloading,
                    [this] { return download_progress().value_or(DownloadProgress()).sentence; });
}

Task<std::optional<RunState>> Attendance::replay() {
  const bool trusts_base = averager_.grid().dimensions() > 1 && server_.log().has_replica();
  Replay::Start start{footing_.base(), footing_.work(), trusts_base};
  Replayer& replayer = replayer_.emplace(network_, layout_, std::move(start));
  std::optional<RunState> state;
  const bool is_near = co_await come_near(replayer);
  if (is_near) {
    const bool is_level = co_await draw_level(replayer);
    if (is_level) downloaded_ = replayer.replay().progress(now());
    if (is_level) state = replayer.replay().take();
  }
  replayer_.reset();
  co_return state;
}

// Members refuse for a moment after a failed round. That is waited out unless they wait too.
Task<bool> Attendance::keep_donor(Replayer& replayer) {
  const Time deadline = now() + (replayer.replay().has_begun() ? time_in_rounds : Duration{0});
  while (true) {
    const bool has_donor = co_await replayer.find_donor();
    const bool is_awaited = averager_.steps_before_awaited() < averager_.newest_step();
    if (has_donor || is_awaited || is_ending() || now() >= deadline) co_return has_donor;
    co_await replayer.await_news();
  }
}

Task<bool> Attendance::come_near(Replayer& replayer) {
  while (!is_ending() && !is_too_slow_) {
    const bool has_donor = co_await keep_donor(replayer);
    if (!has_donor || replayer.replay().is_near()) co_return has_donor;
    if (!is_aside_) stand_aside();
    co_await replayer.await_news();
    is_too_slow_ = replayer.replay().is_too_slow(network_.usual_round_trip(), now());
  }
  co_return false;
}

// The members do not begin a step without a peer that they expect, so the replay can reach them.
Task<bool> Attendance::draw_level(Replayer& replayer) {
  const Duration longest = replayer.replay().longest_wait(network_.usual_round_trip());
  Time began = now();
  bool was_level = false;  // so its link is fast enough, and only the members did not wait
  while (!is_ending() && !is_too_slow_) {
    const Time asked = now();
    const bool has_donor = co_await keep_donor(replayer);
    if (!has_donor) break;
    began += now() - asked;
    const std::optional<std::uint64_t> step = replayer.replay().step();
    averager_.ask_to_be_awaited(step.value_or(0));
    if (step >= averager_.steps_before_awaited() && averager_.was_heard()) co_return true;
    if (step && now() > began + 2 * longest) {
      stays_until_ = now() + time_in_rounds;
      co_return true;
    }
    was_level = was_level || step;
    is_too_slow_ = now() > began + (was_level ? 3 : 1) * longest;
    co_await replayer.await_news();
  }
  co_return false;
}

Task<std::optional<RunState>> Attendance::begin_to_follow() {
  for (int tries = 0; tries < sponsors_tried && !is_ending(); ++tries) {
    Follower& follower = follower_.emplace(network_, layout_);
    RunState own = footing_.base();
    const bool has_sponsor = co_await follower.find_sponsor(std::move(own));
    if (!has_sponsor) break;
    stand_aside();
    auto state = co_await follower.first_state();
    if (!state) continue;
    following_ = std::max(least_following, 2 * following_);
    follows_until_ = now() + following_;
    progress_.turn_to(Activity::following, [this] {
      const Duration cycle = follower_ ? follower_->cycle() : Duration{0};
      return fmt::format("its link needs {:.1f} s to exchange the model", seconds(cycle));
    });
    co_return state;
  }
  co_return std::nullopt;
}

// Nothing if this peer follows that sponsor no longer. Its steps do not run ahead of the members'.
Task<std::optional<StepOutcome>> Attendance::follow(Follower& follower, StepRequest request) {
  const Duration least_cycle = periods_of_a_cycle * follower.period();
  const Duration as_member = follower.cycle() * exchanges_of_a_step(averager_.grid());
  if (now() >= follows_until_ && as_member > Duration{0} && as_member < least_cycle) {
    is_too_slow_ = false;
    co_return std::nullopt;
  }
  const Time later = now() + std::chrono::seconds(1);
  co_await averager_.await_newer_step(request.step - 1, later);
  if (averager_.newest_step() < request.step && network_.connected(follower.sponsor())) {
    co_return without_rounds(conclude(std::nullopt));
  }
  const Time earliest_end = now() + least_cycle / layout_.plan().fragments;
  auto outcome = co_await follower.exchange(std::move(request));
  if (outcome) progress_.step_ended(*outcome);
  if (outcome) co_await network_.loop().sleep_until(earliest_end);
  co_return outcome;
}

}  // namespace moshpit
