#include "sim/swarm/scenario.hpp"

#include <algorithm>
#include <deque>
#include <fmt/format.h>
#include <optional>
#include <string_view>
#include <utility>

#include "moshpit/invite.hpp"
#include "peer/helper_peer.hpp"
#include "sim/swarm/aftermath.hpp"
#include "sim/swarm/failpoints.hpp"
#include "sim/swarm/forger.hpp"
#include "sim/swarm/misfortunes.hpp"
#include "sim/swarm/swarm_judge.hpp"
#include "sim/swarm/swarm_peer.hpp"

namespace moshpit::sim {
namespace {

using namespace std::chrono_literals;

// Virtual time for everybody to join, and then for the last newcomer to find the last free cell.
constexpr Duration joining_takes = 60s;
constexpr Duration placing_takes = 60s;
// Late peers come within this of the beginning: in the first steps.
constexpr Duration late_within = 2s;
constexpr std::string_view secret = "the secret of the run";
// Contributions that weigh more are refused.
constexpr double weight_limit = 1000;
// A step with its faults is settled within its deadlines, of which none is longer than this.
constexpr Duration step_takes = 60s;

// A misfortune strikes at most a second after its round began, and lasts for four at most.
constexpr Duration healing_takes = 6s;

// Until a newcomer can show others the way in.
constexpr Duration joining_usually_takes = 2s;
// Events between two looks at the progress: some tens of milliseconds of real time.
constexpr std::uint64_t progress_every = 1 << 14;

RunId run_of(std::uint64_t seed) {
  return RunId{Hasher().add(as_bytes("scenario")).add(seed).digest()};
}

class Run {
 public:
  Run(const Scenario& scenario, std::uint64_t seed, Onlookers onlookers, Failpoints* failpoints,
      std::optional<std::size_t> threads)
      : scenario_(scenario),
        failpoints_(failpoints),
        faultless_(scenario.faultless() && !(failpoints && failpoints->strikes())),
        run_(run_of(seed)),
        world_(seed, scenario.network, threads),
        codec_(scenario.codec_of(seed)),
        judge_(findings_, weight_limit, codec_),
        swarm_judge_(scenario, codec_, faultless_, findings_),
        misfortunes_(scenario, world_, judge_, [this](std::size_t i) { come_back(i); }),
        progress_(std::move(onlookers.progress)),
        arrivals_(std::move(onlookers.arrivals)) {
    if (onlookers.frames) world_.on_delivery(std::move(onlookers.frames));
  }

  ScenarioOutcome outcome() {
    const bool joined = everybody_joins();
    if (joined) take_steps();
    ScenarioOutcome outcome;
    outcome.rounds = swarm_judge_.rounds();
    outcome.grouped = swarm_judge_.grouped();
    outcome.least_grouped = swarm_judge_.least_grouped();
    outcome.bytes_per_peer = bytes_per_peer();
    if (joined && has_aftermath()) outcome.steps_to_agree = judge_aftermath();
    outcome.events = world_.events();
    outcome.virtual_seconds = seconds(world_.now().time_since_epoch());
    outcome.findings = findings_.all();
    outcome.trace = world_.trace();
    outcome.judged = judge_.counters();
    outcome.misfortunes = misfortunes_.happened();
    outcome.misfortunes_hit = misfortunes_.hit();
    if (failpoints_ && failpoints_->strikes()) {
      outcome.misfortunes += 1;
      outcome.misfortunes_hit += failpoints_->hit_a_round() ? 1 : 0;
    }
    return outcome;
  }

 private:
  double weight_of(std::size_t peer) const {
    return scenario_.unequal_weights ? 1.0 + static_cast<double>(peer % 5) : 1.0;
  }

  bool has_aftermath() const { return scenario_.aftermath || !faultless_; }

  // The poisoners are the last ones: the first peer founds the run.
  Poison poison_of(std::size_t peer) const {
    if (peer + scenario_.faults.poison < scenario_.peers) return Poison::none;
    constexpr Poison kinds[] = {Poison::not_finite, Poison::negative_weight, Poison::too_heavy};
    return kinds[peer % 3];
  }

  RunPlan plan() const {
    RunPlan plan;
    plan.grid = scenario_.grid;
    plan.largest_group = static_cast<std::uint32_t>(scenario_.largest_group);
    plan.model = "scenario";
    plan.elements = scenario_.elements;
    plan.weight_limit = weight_limit;
    plan.codec = codec_;
    return plan;
  }

  SwarmPeerOptions options_of(std::size_t index) {
    SwarmPeerOptions options;
    options.membership = {run_, to_bytes(secret), is_outbound_only(index) && !is_unaware(index)};
    options.plan = plan();
    options.helpers = helpers_;
    if (!scenario_.claim_places) options.place = index;
    options.steps = scenario_.steps;
    options.fragments = scenario_.fragments;
    options.weight = weight_of(index);
    options.window = scenario_.window;
    options.works = scenario_.local_work;
    options.between_steps = scenario_.between_steps;
    options.goes_on = scenario_.local_work || has_aftermath();
    options.on_round = [this, index] { misfortunes_.round_begins(index); };
    if (index >= scenario_.peers) {  // it comes late
      options.on_round_ended = [this](const RoundReport& report, const WeightedVector&) {
        swarm_judge_.count_bytes(report);
      };
      return options;
    }
    options.poison = poison_of(index);
    options.repeats = index < scenario_.faults.repeat;
    options.on_round_ended = [this, index, honest = options.poison == Poison::none](
                                 const RoundReport& report, const WeightedVector& vector) {
      swarm_judge_.round_ended(index, report, vector, honest);
    };
    return options;
  }

  bool is_outbound_only(std::size_t peer) const {
    return peer < scenario_.peers && peer + scenario_.outbound_only >= scenario_.peers;
  }

  bool is_unaware(std::size_t peer) const {
    return is_outbound_only(peer) && peer + scenario_.unaware >= scenario_.peers;
  }

  // Whether it counts as reachable depends on whom it has asked.
  bool is_neighbour(std::size_t peer) const { return peer > 0 && peer < scenario_.lan; }

  std::optional<double> draw(const std::optional<Range>& range) {
    if (!range) return std::nullopt;
    return range->least + (range->most - range->least) * world_.random().unit();
  }

  Host& add_host(std::size_t index) {
    const HostRanges& ranges = scenario_.hosts;
    HostOptions options;
    options.outbound_only = is_outbound_only(index);
    options.keeps_ports = index < scenario_.punchable;
    options.unaware = is_unaware(index);
    options.real_signatures = scenario_.real_signatures;
    options.bytes_per_second_up = draw(ranges.bytes_per_second_up);
    options.bytes_per_second_down = draw(ranges.bytes_per_second_down);
    options.clock_rate = draw(ranges.clock_rate).value_or(1);
    options.speed = draw(ranges.speed).value_or(1);
    options.costs = scenario_.costs;
    options.house = index < scenario_.lan ? 1 : 0;
    options.has_forwarded_port = index == 0;
    return world_.add_host(options);
  }

  // Their hosts follow those of the peers.
  void add_helpers() {
    for (std::size_t i = 0; i < scenario_.helpers; ++i) {
      helpers_.push_back(world_.add_host({.real_signatures = scenario_.real_signatures}).address());
    }
    for (std::size_t i = 0; i < scenario_.helpers; ++i) {
      Host& host = world_.host(scenario_.peers + i);
      host.start<HelperPeer>(host.loop(), host.transport(), host.credentials(),
                             HelperPeer::Options{run_, to_bytes(secret), helpers_});
    }
  }

  void add_peer(std::size_t index) {
    Host& host = world_.host(index);
    SwarmPeerOptions options = options_of(index);
    options.comes_after = static_cast<std::int64_t>(index) * scenario_.comes_every;
    if (index > 0) options.entrance = entrance_of(index);
    if (options.poison != Poison::none) judge_.knows_poisoner(host.id());
    const bool is_guest = is_outbound_only(index) && helpers_.empty();
    if (is_guest || is_neighbour(index)) judge_.knows_guest(host.id());
    add(host, std::move(options));
  }

  // As an invite has them: of members that accept connections, so of the first that have had the
  // time to join.
  std::vector<Address> entrance_of(std::size_t index) {
    if (!helpers_.empty()) return helpers_;
    const bool knows_the_first = scenario_.comes_every == Duration{0} || scenario_.lan > 0;
    if (knows_the_first) return {world_.host(0).address()};
    const auto behind = static_cast<std::size_t>(joining_usually_takes / scenario_.comes_every);
    const std::size_t members = index > behind ? index - behind : 1;
    const std::size_t reachable = std::min(members, scenario_.peers - scenario_.outbound_only);
    std::vector<Address> addresses;
    for (std::size_t i = 0; i < std::min(members, Invite::most_addresses); ++i) {
      addresses.push_back(world_.host(world_.random().below(reachable)).address());
    }
    return addresses;
  }

  void add(Host& host, SwarmPeerOptions options) {
    if (has_aftermath() || failpoints_) options.gate = &gates_.emplace_back();
    if (failpoints_) {
      failpoints_->add_peer(world_, judge_, host, *options.gate, is_outbound_only(peers_.size()));
    }
    peers_.push_back(start(host, std::move(options)));
  }

  SwarmPeer* start(Host& host, SwarmPeerOptions options) {
    if (arrivals_) arrivals_(host.id());
    return &host.start<SwarmPeer>(host, std::move(options), judge_, findings_, offered_);
  }

  // Of one who comes while the others are under way.
  SwarmPeerOptions late_options_of(std::size_t index, std::vector<Address> entrance) {
    SwarmPeerOptions options = options_of(index);
    options.late = true;
    options.entrance = std::move(entrance);
    return options;
  }

  // Of those who live on, as an invite carries several.
  std::vector<Address> addresses_besides(std::size_t index) {
    if (!helpers_.empty()) return helpers_;
    std::vector<Address> addresses;
    for (std::size_t i = 0; i < scenario_.peers; ++i) {
      if (addresses.size() == Invite::most_addresses) break;
      const bool reachable = i != index && !gone(i) && !is_outbound_only(i);
      if (reachable) addresses.push_back(world_.host(i).address());
    }
    return addresses;
  }

  // Its host runs again, and it has forgotten everything.
  void come_back(std::size_t index) {
    SwarmPeerOptions options = late_options_of(index, addresses_besides(index));
    options.gate = &gates_[index];
    peers_[index] = start(world_.host(index), std::move(options));
    done_ = std::min(done_, index);
  }

  // Whom the invite names may be away for a restart when the peer comes.
  void invite_late_peer() {
    const Time when = world_.now() + Duration(world_.random().below(late_within.count()));
    world_.at(when, [this, entrance = addresses_besides(scenario_.peers)] {
      const std::size_t index = peers_.size();
      Host& host = add_host(index);
      add(host, late_options_of(index, entrance));
      misfortunes_.comes_late(index, host);
    });
  }

  void add_forger() {
    std::vector<const Host*> others;
    for (std::size_t i = 0; i < scenario_.peers; ++i) {
      if (!is_outbound_only(i)) others.push_back(&world_.host(i));
    }
    Host& host = world_.add_host({.real_signatures = scenario_.real_signatures});
    const Membership membership{run_, to_bytes(secret), false};
    Forger& forger = host.start<Forger>(host, membership, scenario_.grid, std::move(others));
    forgers_.push_back({&host, &forger});
  }

  // They must have had their chance.
  void end_forgers() {
    for (const auto& [host, forger] : forgers_) {
      if (forger->told() == 0) findings_.add("forger", "nobody has heard its lies");
      host->crash();
    }
  }

  bool everybody_joins() {
    for (std::size_t i = 0; i < scenario_.peers; ++i) add_host(i);
    add_helpers();
    for (std::size_t i = 0; i < scenario_.peers; ++i) add_peer(i);
    for (std::size_t i = 0; i < scenario_.faults.forge; ++i) add_forger();
    // Whoever has joined stays joined, so each is looked at once.
    const auto all_joined = [this] {
      tell_progress();
      while (joined_ < peers_.size() && peers_[joined_]->joined()) ++joined_;
      return joined_ == peers_.size();
    };
    const Duration all_come = static_cast<std::int64_t>(scenario_.peers) * scenario_.comes_every;
    const bool joined = world_.run_until(all_joined, world_.now() + all_come + joining_takes);
    if (!joined) findings_.add("liveness", "not everybody had joined 60 s after the last one came");
    for (std::size_t i = 0; i < peers_.size(); ++i) {
      if (peers_[i]->is_honest()) swarm_judge_.brings(peers_[i]->values(), weight_of(i));
    }
    if (joined) judge_addresses();
    if (joined && scenario_.claim_places) everybody_finds_a_place();
    return joined;
  }

  // Whoever cannot be dialled has found it out, and nobody else believes it.
  void judge_addresses() {
    for (std::size_t i = 0; i < peers_.size(); ++i) {
      const auto& network = peers_[i]->participant().network();
      const bool told = !network.self().addresses.empty();
      if (told != is_outbound_only(i) || is_neighbour(i)) continue;
      findings_.add("addresses", fmt::format("peer {} {}", i,
                                             told ? "cannot be dialled and does not know"
                                                  : "can be dialled and believes that it cannot"));
    }
  }

  // As a user waits until the grid is filled, before the first step.
  void everybody_finds_a_place() {
    std::size_t first_without = 0;
    const auto all_placed = [&] {
      tell_progress();
      // Whoever has a place may lose it to another, so all are looked at before the end.
      for (std::size_t looked_at = 0; looked_at < peers_.size(); ++looked_at) {
        if (!peers_[first_without]->placed()) return false;
        first_without = (first_without + 1) % peers_.size();
      }
      return true;
    };
    world_.run_until(all_placed, world_.now() + placing_takes);
  }

  bool gone(std::size_t peer) const {
    return misfortunes_.kills(peer) || (failpoints_ && failpoints_->kills(peer)) ||
           peers_[peer]->could_not_join();
  }

  void take_steps() {
    misfortunes_.begin();
    if (failpoints_) failpoints_->begin();
    for (SwarmPeer* peer : peers_) peer->begin();
    for (std::size_t i = 0; i < scenario_.late; ++i) invite_late_peer();
    average();
    end_forgers();
    swarm_judge_.judge(judge_.counters().rounds_with_loss);
  }

  void average() {
    const auto all_done = [this, all = scenario_.peers + scenario_.late] {
      tell_progress();
      while (done_ < peers_.size() && (gone(done_) || peers_[done_]->done())) ++done_;
      return done_ == all && misfortunes_.all_are_back();
    };
    const Time deadline = world_.now() + static_cast<std::int64_t>(scenario_.steps) * step_takes;
    world_.run_until(all_done, deadline);
    misfortunes_.end_restarts();
    for (std::size_t i = 0; i < peers_.size(); ++i) {
      if (!gone(i)) judge_end(i);
    }
  }

  void judge_end(std::size_t index) {
    SwarmPeer& peer = *peers_[index];
    peer.leave();
    if (!peer.done()) {
      findings_.add("liveness", fmt::format("peer {} did {} of {} steps: {}", index,
                                            peer.steps_done(), scenario_.steps, peer.explain()));
    }
    // Where the network was parted the aftermath judges that.
    const bool heard = !scenario_.faults.part();
    if (heard && peer.came_late() && peer.rounds_averaged() == 0) {
      findings_.add("liveness",
                    fmt::format("late peer {} met nobody in {} steps", index, peer.steps_done()));
    }
  }

  // Misfortunes heal by themselves.
  std::uint64_t judge_aftermath() {
    std::vector<Survivor> survivors;
    for (std::size_t i = 0; i < peers_.size(); ++i) {
      if (!gone(i)) survivors.push_back({i, peers_[i]});
    }
    const Time healed = world_.now() + (scenario_.faultless() ? Duration{0} : healing_takes);
    const Grid grid = grid_of(survivors.size());
    const std::size_t ever = peers_.size() + scenario_.faults.restart_anew;
    Aftermath aftermath(world_, judge_, findings_, std::move(survivors), ever, helpers_.size(),
                        codec_);
    const std::uint64_t steps = aftermath.judge(grid, [this, healed] {
      return world_.now() >= healed && (!failpoints_ || failpoints_->over());
    });
    const bool only_kills = scenario_.only_kills() && (!failpoints_ || failpoints_->only_kills());
    if (only_kills) aftermath.judge_take_overs();
    return steps;
  }

  // On which so many peers come to be.
  Grid grid_of(std::size_t peers) const {
    if (scenario_.largest_group == 0) return scenario_.grid;
    return Grid::fitting(peers, static_cast<std::uint32_t>(scenario_.largest_group));
  }

  void tell_progress() {
    if (!progress_ || world_.events() < progress_told_ + progress_every) return;
    progress_told_ = world_.events();
    progress_({joined_, swarm_judge_.rounds_ended(), world_.now()});
  }

  double bytes_per_peer() const {
    double bytes = 0;
    std::size_t alive = 0;
    for (std::size_t i = 0; i < peers_.size(); ++i) {
      if (gone(i)) continue;
      bytes += static_cast<double>(peers_[i]->bytes_sent());
      ++alive;
    }
    return bytes / static_cast<double>(alive);
  }

  const Scenario& scenario_;
  Failpoints* failpoints_;
  bool faultless_;
  RunId run_;
  Findings findings_;
  std::deque<Gate> gates_;  // one a peer, if there are any; they outlive the peers' links
  World world_;
  Codec codec_;
  RoundJudge judge_;
  SwarmJudge swarm_judge_;
  Misfortunes misfortunes_;
  ProgressObserver progress_;
  std::uint64_t progress_told_ = 0;  // after so many events
  std::function<void(const PeerId&)> arrivals_;
  Offered offered_;
  // Owned by their hosts. Those that are gone() are not looked at.
  std::vector<SwarmPeer*> peers_;
  std::vector<std::pair<Host*, Forger*>> forgers_;
  std::vector<Address> helpers_;
  std::size_t joined_ = 0;
  std::size_t done_ = 0;  // so many of the first have taken their steps
};

}  // namespace

ScenarioOutcome run_scenario(const Scenario& scenario, std::uint64_t seed, Onlookers onlookers,
                             Failpoints* failpoints, std::optional<std::size_t> threads) {
  const bool in_windows = !scenario.has_aftermath() && failpoints == nullptr &&
                          scenario.network.latency_min > Duration{0};
  if (!in_windows) threads.reset();
  if (threads && onlookers.frames) threads = 1;
  return Run(scenario, seed, std::move(onlookers), failpoints, threads).outcome();
}

}  // namespace moshpit::sim
