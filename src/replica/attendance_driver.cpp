#include "replica/attendance_driver.hpp"

#include <algorithm>
#include <chrono>
#include <cmath>
#include <cstdint>
#include <fmt/format.h>
#include <memory>
#include <utility>

namespace moshpit {
namespace {

// For the members to begin a follower's step. After that its caller gets control back.
constexpr Duration follower_waits_for_step = std::chrono::seconds(1);

StepOutcome without_rounds(Review review) {
  StepOutcome outcome;
  outcome.review = std::make_shared<const Review>(std::move(review));
  return outcome;
}

// Beside a site it is always late, because the median member is on a LAN.
bool is_lone_machine_worth(const StepReport& report, double period_in_steps) {
  return std::ranges::any_of(report.rounds, [&](const RoundReport& round) {
    return !round.sites.empty() &&
           is_worth_its_period(1 / static_cast<double>(round.members.size()), period_in_steps);
  });
}

// A member's steps overlap, so the round trip of each exchange would cost it no time.
Duration without_round_trips(Duration cycle, const RunPlan& plan, const Network& network) {
  Duration round_trip{0};
  for (const Contact& peer : network.connected_peers())
    round_trip = std::max(round_trip, network.shortest_round_trip(peer.id));
  return std::max(cycle - plan.fragments * round_trip, cycle / 2);
}

}  // namespace

AttendanceDriver::AttendanceDriver(Network& network, const RunPlan& plan, Averager& averager,
                                   MemberProgress& progress, const Donor& donor,
                                   const std::string& site)
    : network_(network),
      averager_(averager),
      progress_(progress),
      layout_(plan),
      reunion_(network, averager, donor, layout_.plan()),
      sites_(network, site, plan.changes),
      server_(
          network, layout_, [this](const PeerId& peer) { return reunion_.keeps_anchor_for(peer); },
          [this] { return replayer_ ? &replayer_->replay() : nullptr; }),
      attendance_(plan),
      idle_(network.loop()) {}

Attendance::Moment AttendanceDriver::moment() const {
  return {.now = now(),
          .newest_step = averager_.newest_step(),
          .has_slow_link = averager_.fleet().sets_the_pace(),
          .has_company = averager_.anybody_there()};
}

bool AttendanceDriver::is_site_worth(double period_in_steps) const {
  const double share = sites_.proximity().share_of_site();
  return share > 0 && is_worth_its_period(share, period_in_steps);
}

void AttendanceDriver::note(const RunState& replica) {
  if (!is_replica(layout_.plan(), replica)) return;
  if (attendance_.note(replica, moment())) server_.log().note(replica);
}

bool AttendanceDriver::expects_late_peer() const {
  return server_.has_visitors() && attendance_.expects_late_peer(now());
}

std::optional<DownloadProgress> AttendanceDriver::download_progress() const {
  return replayer_ && replayer_->replay().has_donor() ? replayer_->replay().progress(now())
                                                      : downloaded_;
}

// --- steps ---

Attendance::Step AttendanceDriver::step_of(const StepRequest& request) const {
  return {.number = averager_.coming_step(request.step),
          .is_periodic = request.submission && request.submission->provenance.tempo,
          .overlaps = request.submission && request.submission->overlaps};
}

Task<std::optional<StepOutcome>> AttendanceDriver::divert(StepRequest request) {
  const Attendance::Route route = attendance_.route(step_of(request), moment());
  if (route == Attendance::Route::back) co_return StepOutcome();
  if (route == Attendance::Route::back_when_idle) {
    co_await idle_.wait();  // the other step has its deadlines
    co_return StepOutcome();
  }
  idle_.reset();
  if (route == Attendance::Route::rounds) co_return std::nullopt;
  auto outcome = co_await detour(std::move(request));
  if (outcome) leave_rounds();
  co_return outcome;
}

void AttendanceDriver::leave_rounds() {
  attendance_.step_left();
  if (attendance_.is_idle()) idle_.set();
}

Reunion::Step AttendanceDriver::step_begins(const StepRequest& request, Admission& admission) {
  averager_.note_downloads(server_.visitors());
  Reunion::Step step = reunion_.step_begins(request);
  if (request.submission->change.empty()) return step;
  averager_.fleet().set_neighbors(short_names_of(sites_.proximity().neighbors()));
  admission.introduce(step.news, server_.period_asked_for(), progress_.optimizer_settings());
  return step;
}

void AttendanceDriver::step_ended(const Reunion::Step& step, const StepReport& report,
                                  Admission& admission, Review& review) {
  reunion_.step_ended(step, report, admission, review);
  if (!review.provenance.tempo) {
    attendance_.closing_step_ended(now());
    return stop_serving();
  }
  // The members share out the results for those who replay them.
  if (!report.rounds.back().members.empty())
    review.sending +=
        review.sending * server_.fetching() / std::ssize(report.rounds.back().members);
  const double period = steps_for_links(review.provenance.tempo->costs);
  if (is_site_worth(period) || is_lone_machine_worth(report, period) || server_.fetching() > 0)
    averager_.fleet().excuse_link();
  const Attendance::Duties duties =
      attendance_.step_ended(report, review.is_behind || review.is_ahead, moment());
  if (duties.shares_result && !admission.was_repaired()) {
    server_.log().add(report.step, review.mean, now());
  } else {
    server_.log().forget_until(report.step);
  }
  server_.set_open(duties.serves);
  if (!duties.keeps_follower) server_.dismiss_follower();
  if (server_.follower_ends_run()) review.provenance.ends_run = true;
  review.follower_work = server_.step_ended(report, review.provenance);
}

// --- a detour ---

Task<Review> AttendanceDriver::join(RunState own) {
  if (!is_replica(layout_.plan(), own) || !attendance_.joins(own, moment())) co_return Review();
  auto state = co_await return_to_run();
  const Attendance::Arrival arrival = attendance_.joined(state.has_value(), moment());
  Review review = conclude(arrival, std::move(state));
  // A plain download follows, which nobody is to wait for.
  if (!review.run_state && averager_.fleet().listens()) averager_.fleet().withdraw();
  co_return review;
}

Task<std::optional<StepOutcome>> AttendanceDriver::detour(StepRequest request) {
  position_ = request.submission->provenance.tempo.value_or(Tempo()).position;
  if (attendance_.state() == Attendance::State::following) {
    auto outcome = co_await follow(*follower_, std::move(request));
    if (outcome) co_return outcome;
    follower_.reset();
  }
  auto state = co_await return_to_run();
  const Attendance::Arrival arrival = attendance_.end_detour(state.has_value(), moment());
  if (arrival.goes_on) co_return std::nullopt;
  co_return without_rounds(conclude(arrival, std::move(state)));
}

Task<std::optional<RunState>> AttendanceDriver::return_to_run() {
  server_.set_open(false);
  attendance_.begin_detour(moment());
  if (attendance_.is_replaying()) {
    auto replayed = co_await replay();
    if (replayed) co_return replayed;
  }
  auto state = co_await begin_to_follow();
  if (!state) follower_.reset();
  co_return state;
}

Review AttendanceDriver::conclude(Attendance::Arrival arrival, std::optional<RunState> state) {
  if (state && !arrival.is_outside) averager_.resume_after(state->step);
  if (!arrival.is_outside) progress_.turn_to(Activity::training);
  if (state) stop_serving();
  Review review;
  review.is_outside = arrival.is_outside;
  if (state) {
    std::vector<PeerId> linked;
    for (const Contact& peer : network_.connected_peers()) linked.push_back(peer.id);
    reunion_.state_replaced(linked, review);
  }
  review.run_state = std::move(state);
  return review;
}

void AttendanceDriver::stop_serving() {
  server_.dismiss_follower();
  server_.log().clear();
}

void AttendanceDriver::stand_aside() {
  attendance_.stand_aside();
  stop_serving();
  averager_.fleet().withdraw();
  progress_.turn_to(Activity::downloading,
                    [this] { return download_progress().value_or(DownloadProgress()).sentence; });
}

// --- its replay ---

Task<std::optional<RunState>> AttendanceDriver::replay() {
  Replay::Start start{attendance_.footing().base(), attendance_.footing().work(), position_,
                      reunion_.can_merge()};
  Replayer& replayer = replayer_.emplace(network_, layout_, std::move(start),
                                         [this] { return sites_.proximity().likely_neighbors(); });
  std::optional<RunState> state;
  const bool is_near = co_await come_near(replayer);
  if (is_near) {
    const bool is_level = co_await draw_level(replayer);
    if (is_level) downloaded_ = replayer.replay().progress(now());
    if (is_level) state = replayer.replay().take();
  }
  if (state && replayer.replay().bytes_of_weights() > 0) reunion_.forget_anchors();
  if (state && reunion_.can_merge()) reunion_.replayed_from(attendance_.footing().base());
  bytes_of_weights_ += replayer.replay().bytes_of_weights();
  replayer_.reset();
  co_return state;
}

Task<bool> AttendanceDriver::keep_donor(Replayer& replayer) {
  attendance_.seek_donor(replayer.replay().waits_for_donor(now()), now());
  while (true) {
    const bool has_donor = co_await replayer.find_donor();
    if (!attendance_.seeks_donor_again(has_donor, moment())) co_return has_donor;
    co_await replayer.await_news();
  }
}

Task<bool> AttendanceDriver::come_near(Replayer& replayer) {
  while (attendance_.goes_on_replaying(moment())) {
    const bool has_donor = co_await keep_donor(replayer);
    if (!has_donor || replayer.replay().is_near()) co_return has_donor;
    if (attendance_.state() == Attendance::State::member) stand_aside();
    co_await replayer.await_news();
    if (replayer.replay().is_too_slow(network_.usual_round_trip(), now()))
      give_up_or_slow_down(replayer.replay());
  }
  co_return false;
}

// The machines of a site share their link while they catch up, but not in the rounds. The download
// delays the probes, so the site may not be known yet.
void AttendanceDriver::give_up_or_slow_down(Replay& replay) {
  const auto machines = static_cast<double>(sites_.proximity().neighbors().size() + 1);
  const double steps = replay.steps_for_results(now());
  if (is_site_worth(steps / machines)) return replay.ask_for_longer_period();
  if (std::isinf(steps) || !sites_.proximity().is_measuring()) attendance_.fell_behind();
}

// Nobody waits for a listener, so it may take its time for as long as its goal hardly moves.
Task<bool> AttendanceDriver::draw_level(Replayer& replayer) {
  Replay& replay = replayer.replay();
  const Duration longest = replay.longest_wait(network_.usual_round_trip());
  attendance_.came_near(longest, now());
  std::optional<std::uint64_t> first_goal;
  while (attendance_.goes_on_replaying(moment())) {
    const bool has_donor = co_await keep_donor(replayer);
    if (!has_donor) break;
    averager_.fleet().set_neighbors(short_names_of(sites_.proximity().neighbors()));
    averager_.fleet().listen();
    std::optional<std::uint64_t> goal = averager_.fleet().listens_after();
    if (goal) goal = std::max(*goal, averager_.steps_begun());
    if (goal) replay.stop_at(*goal);
    if (!first_goal) first_goal = goal;
    if (goal && *goal <= *first_goal + layout_.plan().fragments && !replay.step())
      attendance_.came_near(longest, now());
    if (attendance_.takes_state(replay.step(), goal, now())) co_return true;
    co_await replayer.await_news();
  }
  if (!attendance_.is_replaying()) stand_aside();
  co_return false;
}

// --- a follower ---

Task<std::optional<RunState>> AttendanceDriver::begin_to_follow() {
  while (attendance_.tries_sponsor(moment())) {
    Follower& follower = follower_.emplace(network_, layout_);
    RunState own = attendance_.footing().base();
    const bool has_sponsor = co_await follower.find_sponsor(std::move(own));
    if (!has_sponsor) break;
    stand_aside();
    auto state = co_await follower.first_state();
    if (!state) continue;
    attendance_.began_to_follow(now());
    progress_.turn_to(Activity::following, [this] {
      const Duration cycle = follower_ ? follower_->cycle() : Duration{0};
      return fmt::format("its link needs {:.1f} s to exchange the model", seconds(cycle));
    });
    co_return state;
  }
  co_return std::nullopt;
}

// Nothing if this peer follows that sponsor no longer.
Task<std::optional<StepOutcome>> AttendanceDriver::follow(Follower& follower, StepRequest request) {
  const Duration period = follower.period();
  const bool is_worth_it = is_site_worth(seconds(follower.cycle()) / follower.local_step());
  const Duration sending = without_round_trips(follower.cycle(), layout_.plan(), network_);
  if (attendance_.stops_following(sending, period, now(), is_worth_it)) {
    co_return std::nullopt;
  }
  const Time later = now() + follower_waits_for_step;
  co_await averager_.await_newer_step(request.step - 1, later);
  if (Attendance::skips_exchange(request.step, network_.connected(follower.sponsor()), moment())) {
    Review review;
    review.is_outside = true;
    co_return without_rounds(std::move(review));
  }
  const Time earliest_end = now() + attendance_.shortest_exchange(period);
  auto outcome = co_await follower.exchange(std::move(request));
  if (outcome) progress_.step_ended(*outcome);
  if (outcome) co_await network_.loop().sleep_until(earliest_end);
  co_return outcome;
}

}  // namespace moshpit
