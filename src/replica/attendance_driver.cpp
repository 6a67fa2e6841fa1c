#include "replica/attendance_driver.hpp"

#include <algorithm>
#include <chrono>
#include <cmath>
#include <cstdint>
#include <fmt/format.h>
#include <memory>
#include <utility>

#include "base/influence.hpp"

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
                                   MemberProgress& progress, StepRunner& steps, const Donor& donor,
                                   const std::string& site)
    : network_(network),
      averager_(averager),
      progress_(progress),
      steps_(steps),
      layout_(plan),
      history_(plan),
      reunion_(network, donor, history_),
      sites_(network, site, plan.changes),
      server_(network, layout_, history_,
              [this] { return replayer_ ? &replayer_->replay() : nullptr; }),
      attendance_(plan),
      idle_(network.loop()) {
  steps.set_keeper(*this);
}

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
  if (attendance_.note(replica, moment())) history_.note(replica, attendance_.unproven_from());
}

bool AttendanceDriver::expects_late_peer() const {
  return server_.has_visitors() && attendance_.expects_late_peer(now());
}

std::optional<DownloadProgress> AttendanceDriver::download_progress() const {
  return replayer_ && replayer_->replay().has_donor() ? replayer_->replay().progress(now())
                                                      : downloaded_;
}

// --- steps ---

Attendance::StepAsked AttendanceDriver::step_of(const StepRequest& request) const {
  Attendance::StepAsked step{
      .number = averager_.coming_step(request.step),
      .is_periodic = request.submission && request.submission->provenance.tempo,
      .overlaps = request.submission && request.submission->overlaps};
  if (!follower_) return step;
  step.cycle = without_round_trips(follower_->cycle(), layout_.plan(), network_);
  step.period = follower_->period();
  step.is_worth_it = is_site_worth(seconds(follower_->cycle()) / follower_->local_step());
  return step;
}

Task<StepOutcome> AttendanceDriver::average(StepRequest request) {
  const Attendance::Event asked = step_of(request);
  Detour detour{std::move(request)};
  const Next next = co_await drive(asked, detour);
  if (next == Next::back_when_idle) co_await idle_.wait();  // the other step has its deadlines
  if (next >= Next::back) co_return StepOutcome();
  if (next == Next::rounds) {
    auto outcome = co_await steps_.average(std::move(detour.request));
    detour.outcome = std::move(outcome);
  }
  if (!detour.outcome) detour.outcome = without_rounds(conclude(std::move(detour.state)));
  attendance_.on(Attendance::StepLeft(), moment());
  if (attendance_.is_idle()) idle_.set();
  co_return *std::move(detour.outcome);
}

std::vector<StepAnchor> AttendanceDriver::step_begins(const StepRequest& request,
                                                      Admission& admission) {
  const Provenance& own = request.submission->provenance;
  std::vector<StepAnchor> anchors;
  AnchorNews news;
  if (own.tempo && own.has_state) {
    StepAnchor present{request.submission->state, fingerprint_of(own), own.work, request.step,
                       own.tempo->position};
    news = history_.step_begins(request.fragment, present);
    anchors = history_.kept(request.fragment);
    anchors.insert(anchors.begin(), std::move(present));
  } else {
    history_.forget_anchors();
  }
  if (request.submission->change.empty()) return anchors;
  averager_.fleet().set_neighbors(short_names_of(sites_.proximity().neighbors()));
  admission.introduce(std::move(news), server_.period_asked_for(), progress_.optimizer_settings());
  return anchors;
}

void AttendanceDriver::step_ended(std::span<const StepAnchor> anchors, const StepReport& report,
                                  const Admission& admission, Review& review) {
  if (!anchors.empty()) {
    reunion_.step_ended(fragment_at(layout_.plan(), anchors.front().step), anchors.front(),
                        report.rounds.back(), admission, review);
  }
  if (!review.provenance.tempo) {
    attendance_.closing_step_ended(now());
    return stop_serving();
  }
  // The members share out the results for those who replay them.
  if (!report.rounds.back().members.empty())
    review.sending +=
        review.sending * server_.fetching() / std::ssize(report.rounds.back().members);
  const double period = steps_for_links(review.provenance.tempo->costs);
  // A listener's link has no part in that period.
  const bool is_worth_it =
      !review.has_listened && (is_site_worth(period) || is_lone_machine_worth(report, period));
  if (is_worth_it || server_.fetching() > 0) averager_.fleet().excuse_link();
  const Attendance::Duties duties =
      attendance_.step_ended(report, review.is_behind || review.is_ahead, moment());
  if (duties.shares_result && !admission.was_repaired()) {
    history_.add_result(report.step, review.mean, now());
  } else {
    history_.forget_results_until(report.step);
  }
  server_.set_open(duties.serves);
  if (!duties.keeps_follower) server_.dismiss_follower();
  if (server_.follower_ends_run()) review.provenance.ends_run = true;
  review.follower_work = server_.step_ended(report, review.provenance);
}

// --- a detour ---

Task<Review> AttendanceDriver::join(RunState own) {
  if (!is_replica(layout_.plan(), own)) co_return Review();
  const Attendance::Event started =
      Attendance::Started{own.work, !network_.linked_trainers().empty()};
  history_.set_base(std::move(own));
  Detour detour;
  const Next next = co_await drive(started, detour);
  history_.set_base({});
  if (next == Next::back) co_return Review();
  Review review = conclude(std::move(detour.state));
  // A plain download follows, which nobody is to wait for.
  if (!review.run_state && averager_.fleet().listens()) averager_.fleet().withdraw();
  co_return review;
}

Task<Attendance::Next> AttendanceDriver::drive(Attendance::Event event, Detour& detour) {
  Attendance::Actions actions = attendance_.on(event, moment());
  if (!attendance_.is_idle()) idle_.reset();
  if (actions.next == Next::replay) begin_replay(detour.request);
  while (actions.next < Next::rounds) {
    server_.set_open(false);
    if (actions.stands_aside) stand_aside();
    const Attendance::Event outcome = co_await perform(actions, detour);
    actions = attendance_.on(outcome, moment());
    if (replayer_ && actions.next > Next::listen)
      detour.state = end_replay(actions.next == Next::take_replay);
    const bool follows = attendance_.state() == Attendance::State::following;
    if (!follows && actions.next != Next::fetch_state) follower_.reset();
  }
  co_return actions.next;
}

Task<Attendance::Event> AttendanceDriver::perform(const Attendance::Actions& actions,
                                                  Detour& detour) {
  if (actions.next == Next::seek_sponsor) return seek_sponsor();
  if (actions.next == Next::fetch_state) return fetch_state(detour);
  if (actions.next == Next::exchange) return exchange(detour);
  return replay(actions);
}

Review AttendanceDriver::conclude(std::optional<RunState> state) {
  Review review;
  review.is_outside = attendance_.state() != Attendance::State::member;
  if (state && !review.is_outside) averager_.resume_after(state->step);
  if (!review.is_outside) progress_.turn_to(Activity::training);
  if (!state) return review;
  stop_serving();
  reunion_.state_replaced(review);
  review.run_state = std::move(state);
  return review;
}

void AttendanceDriver::stop_serving() {
  server_.dismiss_follower();
  history_.forget_replica();
  if (!replayer_) history_.set_base({});  // History::replayed() needs it
}

void AttendanceDriver::stand_aside() {
  stop_serving();
  averager_.fleet().withdraw();
  progress_.turn_to(Activity::downloading,
                    [this] { return download_progress().value_or(DownloadProgress()).sentence; });
}

// --- its replay ---

void AttendanceDriver::begin_replay(const StepRequest& request) {
  const auto tempo = request.submission ? request.submission->provenance.tempo : std::nullopt;
  Replay::Start start{history_.base(), attendance_.footing().work(), tempo ? tempo->position : 0,
                      !averager_.fleet().take_refusal() && history_.keeps_any(),
                      attendance_.footing().members()};
  replayer_.emplace(network_, layout_, std::move(start),
                    [this] { return sites_.proximity().likely_neighbors(); });
}

Task<Attendance::Event> AttendanceDriver::replay(Attendance::Actions actions) {
  Replay& replay = replayer_->replay();
  if (actions.asks_for_longer_period) replay.ask_for_longer_period();
  if (actions.waits) co_await replayer_->await_news();
  const Time began = now();
  const bool waits_for_donor = replay.waits_for_donor(began);
  const bool has_donor = co_await replayer_->find_donor();
  Attendance::Replayed news{has_donor, waits_for_donor, now() - began};
  if (!has_donor) co_return news;
  if (actions.next == Next::listen) news.goal = listen(replay);
  news.pace = pace_of(replay);
  news.is_near = replay.is_near();
  news.longest_wait = replay.longest_wait(network_.usual_round_trip());
  news.step = replay.step();
  co_return news;
}

// The kept anchors are no ancestors of downloaded weights, which may be those of another side.
std::optional<RunState> AttendanceDriver::end_replay(bool takes_state) {
  Replay& replay = replayer_->replay();
  std::optional<RunState> state;
  bytes_of_weights_ += replay.bytes_of_weights();
  if (takes_state) {
    downloaded_ = replay.progress(now());
    state = replay.take();
    if (replay.bytes_of_weights() > 0) history_.forget_anchors();
    history_.replayed();
  }
  replayer_.reset();
  return state;
}

// The machines of a site share their link while they catch up, but not in the rounds. The download
// delays the probes, so the site may not be known yet.
Attendance::Pace AttendanceDriver::pace_of(const Replay& replay) const {
  using enum Attendance::Pace;
  if (!replay.is_too_slow(network_.usual_round_trip(), now())) return sufficient;
  const auto machines = static_cast<double>(sites_.proximity().neighbors().size() + 1);
  const double steps = replay.steps_for_results(now());
  if (is_site_worth(steps / machines)) return needs_longer_period;
  return std::isinf(steps) || !sites_.proximity().is_measuring() ? hopeless : sufficient;
}

std::optional<std::uint64_t> AttendanceDriver::listen(Replay& replay) {
  averager_.fleet().set_neighbors(short_names_of(sites_.proximity().neighbors()));
  averager_.fleet().listen();
  const std::optional<std::uint64_t> after = averager_.fleet().listens_after();
  if (!after) return std::nullopt;
  const std::uint64_t goal = std::max(*after, averager_.steps_begun());
  replay.stop_at(goal);
  return goal;
}

// --- a follower ---

Task<Attendance::Event> AttendanceDriver::seek_sponsor() {
  follower_.emplace(network_, layout_);
  RunState own = history_.base();
  const bool is_found = co_await follower_->find_sponsor(std::move(own));
  co_return Attendance::SponsorSought{is_found};
}

Task<Attendance::Event> AttendanceDriver::fetch_state(Detour& detour) {
  auto state = co_await follower_->first_state();
  if (!state) co_return Attendance::StateFetched{false};
  detour.state = std::move(state);
  progress_.turn_to(Activity::following, [this] {
    const Duration cycle = follower_ ? follower_->cycle() : Duration{0};
    return fmt::format("its link needs {:.1f} s to exchange the model", seconds(cycle));
  });
  co_return Attendance::StateFetched{true};
}

Task<Attendance::Event> AttendanceDriver::exchange(Detour& detour) {
  const std::uint64_t step = detour.request.step;
  const Time later = now() + follower_waits_for_step;
  co_await averager_.await_newer_step(step - 1, later);
  if (Attendance::skips_exchange(step, network_.connected(follower_->sponsor()), moment()))
    co_return Attendance::Exchanged{true};
  const Time earliest_end = now() + attendance_.shortest_exchange(follower_->period());
  const std::uint16_t setup = setup_of(progress_.optimizer_settings());
  auto outcome = co_await follower_->exchange(std::move(detour.request), setup);
  if (!outcome) co_return Attendance::Exchanged{false};
  progress_.step_ended(*outcome);
  detour.outcome = std::move(outcome);
  co_await network_.loop().sleep_until(earliest_end);
  co_return Attendance::Exchanged{true};
}

}  // namespace moshpit
