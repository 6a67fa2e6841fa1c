#include "peer/member_progress.hpp"

#include <algorithm>
#include <cstring>
#include <utility>

#include "base/provenance.hpp"
#include "loop/task_group.hpp"
#include "net/reachable.hpp"
#include "peer/network_health.hpp"

namespace moshpit {
namespace {

using namespace std::chrono_literals;

// How often a peer looks how far the others are. Where all look everybody reads everybody's record,
// and a few hold them, so the more there are the less often: 60 records a second, and a megabyte
// from each holder, until that would be too seldom.
constexpr Duration glance_a_peer = 16ms;
constexpr Duration glance_a_pair = 270us;
constexpr Duration shortest_glance = 250ms;
constexpr Duration longest_glance = 5s;  // ProgressBoard believes a record for twice as long

// Whoever does so much of a batch must know of the others' part itself.
constexpr double much_of_a_batch = 0.125;

// Who lost its last link without a farewell believes for so long that the others are still there.
constexpr Duration line_is_awaited = 60s;

constexpr std::size_t small_fleet = 8;

// A shorter wait is over before anybody reads about it.
constexpr Duration worth_explaining = 1s;
// A peer that waits has no other news, and that is when an operator looks.
constexpr Duration told_while_waiting = 2s;

Task<> store(Task<bool> task, bool& result) {
  const bool value = co_await task;
  result = value;
}

Task<> set_after(Task<> task, Event& ended) {
  co_await task;
  ended.set();
}

MemberStatus status_of(const Standing& standing) {
  const Progress& progress = standing.progress;
  MemberStatus status{standing.member.id, progress.step,       progress.local_steps,
                      progress.loss,      progress.place,      {},
                      progress.lost,      progress.state_step, progress.state_digest};
  status.data_digest = progress.data_digest;
  status.health = progress.health;
  for (const Address& address : standing.member.addresses) {
    status.addresses.push_back(address.text());
  }
  return status;
}

}  // namespace

MemberProgress::MemberProgress(Network& network, Directory& directory, const RunId& run,
                               const RunPlan& plan, Averager& averager, std::string name,
                               std::string site)
    : network_(network),
      directory_(directory),
      run_(run),
      plan_(plan),
      averager_(averager),
      standings_(network.loop(), directory, run),
      news_(network.loop()),
      name_(std::move(name)),
      site_(std::move(site)),
      averages_(plan.fragments),
      overdue_(plan.fragments) {
  if (plan.mode == TrainingMode::collective) board_.emplace(plan.target_batch, network.id());
}

void MemberProgress::note_work(double samples, double samples_per_second) {
  if (!board_) return;
  published_ = true;
  progress_.step = averager_.steps_begun();
  progress_.samples = samples;
  progress_.samples_per_second = samples_per_second;
  board_->hear(network_.id(), WorkDone{progress_.step, samples, samples_per_second},
               network_.loop().now());
}

RunProgress MemberProgress::of_the_batch() {
  if (!board_) return {};
  const auto all = board_->estimate(averager_.steps_begun(), network_.loop().now());
  return {
      all.samples, all.target,    all.samples_per_second,
      all.peers,   all.reached(), looks() ? all.sentence() : "other peers track the global batch"};
}

void MemberProgress::hand_over() {
  if (board_) board_->begin(network_.loop().now());
}

void MemberProgress::step_ended(const StepOutcome& outcome) {
  log_.step_ended(outcome, averager_.anybody_there());
  const Time now = network_.loop().now();
  const bool has_work =
      plan_.mode != TrainingMode::automatic || (outcome.review && outcome.review->own_samples > 0);
  if (averages_.step_ended(outcome, averager_.anybody_there(), now) && has_work) {
    overdue_.arrived(time_use_, now);
    merged_rate_.read(averages_.merged_samples(), overdue_.longest_usual_wait(), now);
  }
  const StepReport& report = outcome.report;
  auto& all = progress_.lost;
  for (const RoundReport& round : report.rounds) {
    for (const LostPeer& lost : round.lost) all.push_back({lost.peer, report.step, lost.reason});
  }
  if (all.size() > Progress::most_lost) {
    all.erase(all.begin(), all.end() - Progress::most_lost);
  }
}

void MemberProgress::note_checkpoint(std::uint64_t step) {
  log_.checkpoint_saved(step, network_.loop().now());
  if (published_ && !board_) news_.set();
}

void MemberProgress::turn_to(Activity activity, std::function<std::string()> explain) {
  activity_ = activity;
  activity_began_ = network_.loop().now();
  explain_ = std::move(explain);
  if (published_ && !board_) news_.set();
}

PeerHealth MemberProgress::health() {
  const Time now = network_.loop().now();
  PeerHealth health = log_.health(now);
  health.name = name_;
  health.site = site_;
  if (const Authority* const authority = network_.authority()) {
    health.is_paused = authority->orders().command == RunCommand::pause;
    health.member = authority->grant().name;
    health.invited_after = authority->grant().after_order;
  }
  if (progress_.health.is_paused && !health.is_paused) averages_.pause_ended(now);
  if (health.is_paused) merged_rate_ = {};
  averages_.add_to(health, now);
  health.merged_samples_per_second = merged_rate_.per_second(now);
  health.time_use = time_use_;
  health.optimizer_settings = optimizer_settings_;
  health.batch_size = batch_size_;
  // A pause may have lasted until just now, if the previous record was made in it.
  const bool expects_work = !health.is_paused && !progress_.health.is_paused &&
                            averager_.anybody_there() && activity_ != Activity::finishing &&
                            (plan_.steps == 0 || averager_.steps_begun() < plan_.steps);
  expects_work ? overdue_.correct(health, now) : overdue_.excuse(time_use_, now);
  health.activity = activity_;
  if (activity_ != Activity::training) health.activity_time = now - activity_began_;
  if (explain_ && health.activity_time >= worth_explaining) health.waiting_for = explain_();
  add_network_health(network_, health);
  send_rate_.read(static_cast<double>(health.bytes_sent), overdue_.longest_usual_wait(), now);
  health.sent_bytes_per_second = send_rate_.per_second(now);
  if (health.cadence)
    health.cadence->bytes_per_second = static_cast<std::uint64_t>(health.sent_bytes_per_second);
  return health;
}

// A removed machine can reach nobody, so its last record stays until it expires.
std::vector<MemberStatus> MemberProgress::those_present(
    const std::vector<Standing>& standings) const {
  const Authority* const authority = network_.authority();
  std::vector<MemberStatus> present;
  for (const Standing& standing : standings) {
    const PeerHealth& health = standing.progress.health;
    const Grant grant{.name = health.member, .after_order = health.invited_after};
    const bool was_removed = authority != nullptr && is_removed(grant, authority->orders());
    if (!standing.progress.left && !was_removed) present.push_back(status_of(standing));
  }
  return present;
}

// Whether it falls to this peer to see how far the others are.
bool MemberProgress::looks() {
  Loop& loop = network_.loop();
  if (board_ && progress_.samples > much_of_a_batch * plan_.target_batch) return true;
  return lookout_.looks(averager_.peers_there(), loop.now(), loop.random());
}

Task<> MemberProgress::follow() {
  while (true) {
    news_.reset();
    if (published_) co_await tell();
    if (board_) co_await watch_the_batch();
    const double peers = averager_.peers_there();
    const Duration quiet = pause_without_news();
    const Duration busy = board_ ? pause_between_glances() : Standings::told_every(peers);
    const Time again = network_.loop().now() + quiet;
    co_await network_.loop().sleep_for(busy);
    co_await news_.wait_until(again);
  }
}

Duration MemberProgress::pause_without_news() {
  if (board_) return pause_in_step();
  if (activity_ != Activity::training) return told_while_waiting;
  return Standings::lives(averager_.peers_there()) / 2;
}

// Whoever does not look hears from those who do when the step begins.
Task<> MemberProgress::watch_the_batch() {
  if (!looks()) {
    board_->forget_others();
    co_return;
  }
  const auto standings = co_await standings_.most(places());
  for (const Standing& standing : standings) hear_of_work(standing);
}

// Peers of a collective run tell one another how far they are four times in what is left of a step,
// so that the estimate at its end is fresh.
Duration MemberProgress::pause_in_step() {
  const auto estimate = board_->estimate(averager_.steps_begun(), network_.loop().now());
  const Duration quarter = estimate.left().value_or(longest_glance) / 4;
  return std::clamp(quarter, pause_between_glances(), longest_glance);
}

Duration MemberProgress::pause_between_glances() const {
  // The directory does not know of those who accept no connections.
  const std::size_t most = std::max(directory_.estimated_peers(), standings_.seen());
  const auto peers = static_cast<std::int64_t>(most);
  const Duration bearable = std::max(peers * glance_a_peer, peers * peers * glance_a_pair);
  return std::clamp(bearable, shortest_glance, longest_glance);
}

void MemberProgress::hear_of_work(const Standing& standing) {
  if (standing.member.id == network_.id()) return;
  const Progress& progress = standing.progress;
  if (progress.left) return board_->left(standing.member.id);
  board_->hear(standing.member.id,
               WorkDone{progress.step, progress.samples, progress.samples_per_second},
               network_.loop().now());
}

void MemberProgress::publish(std::uint64_t local_steps, double loss) {
  published_ = true;
  progress_.local_steps = local_steps;
  progress_.loss = loss;
  log_.note_loss(loss, network_.loop().now());
  if (!board_) news_.set();  // peers of a collective run tell one another often enough
}

void MemberProgress::note_state(const StateOffer& offer) {
  progress_.state_step = offer.step;
  std::memcpy(&progress_.state_digest, offer.state.data(), sizeof(progress_.state_digest));
  if (published_ && !board_) news_.set();
}

void MemberProgress::note_data(std::uint64_t digest) {
  progress_.data_digest = digest;
  if (published_ && !board_) news_.set();
}

Task<> MemberProgress::tell() {
  // The work that a peer of a collective run tells of belongs to the step at which it was noted.
  if (!board_) progress_.step = std::max(progress_.step, averager_.steps_begun());
  progress_.place = averager_.place();
  progress_.health = health();
  const Duration lives = Standings::lives(averager_.peers_there());
  return standings_.tell(network_.id(), progress_, places(), lives);
}

Task<> MemberProgress::say_farewell(Time deadline) {
  if (!published_) co_return;
  progress_.left = true;
  TaskGroup farewell(network_.loop());
  farewell.spawn(tell());
  co_await farewell.join_until(deadline);
}

// A lookup can hang on a peer with a slow link for longer than a group waits. So once a member of
// the fleet has begun the step, the others follow it.
Task<bool> MemberProgress::meet(std::uint64_t step, Time deadline) {
  turn_to(Activity::finishing);
  bool all_came = true;
  Event ended(network_.loop());
  TaskGroup waits(network_.loop());
  waits.spawn(set_after(store(await_all_at(step, deadline), all_came), ended));
  if (averager_.has_fleet()) waits.spawn(set_after(averager_.fleet().await_due(step), ended));
  co_await ended.wait();  // the first task has the deadline
  turn_to(Activity::training);
  co_return all_came;
}

// The first who sees that all are there goes on, and the others hear of it.
Task<bool> MemberProgress::await_all_at(std::uint64_t step, Time deadline) {
  progress_.step = step;
  averager_.call_to(step);
  Time tell_again = network_.loop().now();
  while (averager_.newest_step() <= step) {
    if (network_.loop().now() >= tell_again) {
      co_await tell();
      tell_again = network_.loop().now() + Standings::lives(averager_.peers_there()) / 2;
    }
    if (must_see_all_come() && !may_be_cut_off()) {
      const bool all = co_await everybody_is_at(step);
      if (all && !may_be_cut_off()) co_return true;
    }
    const Time now = network_.loop().now();
    if (now >= deadline) co_return false;
    const Time again = std::min(deadline, now + pause_between_glances());
    co_await averager_.await_newer_step(step, again);
  }
  co_return true;
}

// Whoever sees that all have come begins the next step, and the others hear of it. Where that is
// the very step to which all were called, it is no news, and each must see for itself.
bool MemberProgress::must_see_all_come() {
  return plan_.mode != TrainingMode::moshpit_sgd || looks();
}

// To whoever has lost its own line everybody seems to have left.
bool MemberProgress::may_be_cut_off() {
  const auto since = network_.cut_off_since();
  return network_.seems_without_line() && network_.loop().now() - *since < line_is_awaited;
}

// As long as anybody is awaited, a glance tells. Whoever else is behind and has no link may have
// left.
Task<bool> MemberProgress::everybody_is_at(std::uint64_t step) {
  const auto awaited = [&](const Standing& standing) { return is_awaited(standing, step); };
  const auto most = co_await standings_.most(places());
  if (std::ranges::any_of(most, awaited)) co_return false;
  const auto all = co_await standings_.all(places());
  if (std::ranges::any_of(all, awaited) || is_read_in_vain(all)) co_return false;
  std::vector<Contact> behind;
  for (const Standing& standing : all) {
    if (is_behind(standing, step)) behind.push_back(standing.member);
  }
  const std::size_t count = behind.size();
  const auto missing = co_await missing_among(network_, std::move(behind));
  co_return missing.size() == count;
}

// Where not even the record of this peer is found, those of others may be missing too. Unless there
// is nobody left who could hold one.
bool MemberProgress::is_read_in_vain(const std::vector<Standing>& standings) const {
  const auto is_own = [this](const Standing& one) { return one.member.id == network_.id(); };
  return std::ranges::none_of(standings, is_own) && network_.connected_to_anybody();
}

// An outbound-only peer without a link here cannot be dialled. It counts as alive while its record
// stands, unless the others have no link to it either.
bool MemberProgress::is_awaited(const Standing& standing, std::uint64_t step) const {
  const Contact& member = standing.member;
  const bool may_be_elsewhere = !member.is_host() && !averager_.is_gone(member.id);
  const bool seems_there = network_.connected(member.id) || may_be_elsewhere;
  return is_behind(standing, step) && seems_there;
}

bool MemberProgress::is_behind(const Standing& standing, std::uint64_t step) const {
  const Progress& progress = standing.progress;
  const Activity activity = progress.health.activity;
  const bool is_outside = activity == Activity::downloading || activity == Activity::following;
  if (plan_.mode == TrainingMode::automatic && is_outside) return false;
  return !progress.left && progress.step < step && standing.member.id != network_.id();
}

// Each holder sends all records, which would fill a slow link for seconds. So a member of a larger
// fleet first asks a few, and knows from its steps whether anybody is missing.
Task<std::vector<MemberStatus>> MemberProgress::members() {
  const std::size_t fleet = averager_.has_fleet() ? averager_.fleet().size() : 0;
  if (fleet > small_fleet) {
    const auto most = co_await standings_.most(places());
    if (auto present = those_present(most); present.size() >= fleet) co_return present;
  }
  const auto standings = co_await standings_.all(places());
  co_return those_present(standings);
}

Task<std::vector<MemberStatus>> MemberProgress::helpers() {
  const auto standings = co_await look_up_helpers(network_.loop(), directory_, run_);
  co_return those_present(standings);
}

}  // namespace moshpit
