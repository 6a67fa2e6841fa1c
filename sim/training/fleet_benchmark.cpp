#include "sim/training/fleet_benchmark.hpp"

#include <algorithm>
#include <bit>
#include <cmath>
#include <fmt/format.h>
#include <map>
#include <memory>
#include <set>

#include "base/chunk_layout.hpp"
#include "base/hash.hpp"
#include "sim/swarm/trainee.hpp"
#include "sim/training/stand_in_charge.hpp"
#include "sim/training/stand_in_model.hpp"

namespace moshpit::sim {
namespace {

using namespace std::chrono_literals;

// Deaths are drawn and time is counted this often, which is several times a step.
constexpr Duration fleet_tick = 50ms;
constexpr double fleet_batch = 4;

// Covers a few values of each chunk. A different mean changes nearly all of a chunk's values.
std::uint64_t sampled_hash(const Values& anchor) {
  std::uint64_t hash = 0;
  for (std::size_t i = 0; i < anchor.size(); i += 61) {
    hash = hash * 1000003 + std::bit_cast<std::uint32_t>(anchor[i]);
  }
  return hash;
}

std::size_t chunks_averaged_in(const RoundReport& round) {
  return static_cast<std::size_t>(std::ranges::count_if(round.chunks, &ChunkReport::averaged));
}

std::string trace_of(const RoundReport& round) {
  const auto taken = std::ranges::count_if(round.chunks, [&](const ChunkReport& chunk) {
    return round.self < chunk.contributors.size() && chunk.contributors[round.self];
  });
  std::string text = fmt::format(
      "members {} view {} averaged {}/{} own {} matching {:.2f} reducing {:.2f} lost {}",
      round.members.size(), round.view.count(), chunks_averaged_in(round), round.chunks.size(),
      taken, seconds(round.matching), seconds(round.reducing), round.lost.size());
  for (const LostPeer& lost : round.lost) {
    text += fmt::format(" [{}: {}]", lost.peer.brief(), lost.sentence);
  }
  return text;
}

// One life of a machine.
struct FleetPeer final : Study {
  FleetPeer(StandInModel own_model, Duration step, Random own_random)
      : model(std::move(own_model)), local_step(step), random(own_random) {}

  TrainedModel trained() override { return model.trained(); }
  // Steps vary by a tenth, so that the peers do not stay in phase.
  Duration takes() override {
    return from_seconds(seconds(local_step) * (0.95 + 0.1 * random.unit()));
  }
  double work() override {
    model.reach(trainee->auto_training().position());
    uncounted_samples += fleet_batch;
    return fleet_batch;
  }
  void settled(const StepReport& report, Duration) override { on_step(report); }
  bool is_follower() const { return trainee->trains() && trainee->shared().is_outside(); }

  StandInModel model;
  Duration local_step;
  Random random;
  std::function<void(const StepReport&)> on_step;
  Trainee* trainee = nullptr;
  double uncounted_samples = 0;
  std::optional<Time> joins_since;  // of a replacement, until its first mean
  Time last_mean{};
};

class FleetBenchmark {
 public:
  FleetBenchmark(const FleetRow& row, std::uint64_t seed, const FleetLog& log)
      : row_(row),
        log_(log),
        random_(seed),
        deaths_(random_.fork()),
        data_(static_cast<std::size_t>(row.millions * 1e6), random_.fork()),
        machines_(row.machines(random_.fork())),
        peers_(row.peers),
        world_(seed, row.network()) {}

  FleetFigures run();
  TrainedFleet train(const LetterTask& task);

 private:
  void found();
  void start(std::size_t index, bool is_replacement);
  std::vector<Address> entrances();
  void draw_death(std::size_t index);
  void tick();
  void begin_measuring();
  void step_settled(std::size_t index, const StepReport& report);
  void count_round(const RoundReport& round);
  void count_mean(std::size_t index);
  void count_gaps(const FleetPeer& peer);
  void trace_step(std::size_t index, const StepReport& report);
  void say(std::size_t index, const std::string& what);
  double most_work() const;

  const FleetRow& row_;
  const FleetLog& log_;
  Random random_;
  Random deaths_;  // apart from the rest, so that a change of the protocol meets the same ones
  StandInData data_;
  std::vector<FleetMachine> machines_;
  RunPlan plan_;
  FleetFigures figures_;
  std::map<std::uint64_t, std::set<std::uint64_t>> anchors_;  // their hashes, by step
  std::set<PeerId> dead_;
  std::set<PeerId> followers_;
  std::set<PeerId> lost_alive_;
  Time last_mean_{};
  std::vector<std::unique_ptr<FleetPeer>> peers_;  // null while dead; they outlive their trainees
  World world_;
};

FleetFigures FleetBenchmark::run() {
  found();
  for (Duration passed{0}; passed < row_.warm_up; passed += fleet_tick) tick();
  begin_measuring();
  const double work_before = most_work();
  for (Duration passed{0}; passed < row_.measured; passed += fleet_tick) {
    tick();
    for (std::size_t i = 0; row_.has_churn() && i < row_.peers; ++i) draw_death(i);
  }
  figures_.samples_in_model = std::max(0.0, most_work() - work_before);
  figures_.steps = anchors_.size();
  for (const auto& [step, hashes] : anchors_) {
    if (hashes.size() > 1) ++figures_.steps_with_unequal_anchors;
  }
  figures_.followers = followers_.size();
  figures_.live_peers_lost = lost_alive_.size();
  return figures_;
}

TrainedFleet FleetBenchmark::train(const LetterTask& task) {
  data_.task = task;
  found();
  figures_ = {};
  const Time began = world_.now();
  const Time deadline =
      began + 3 * static_cast<Duration::rep>(task.steps) * machines_[0].local_step;
  while (world_.now() < deadline) {
    tick();
    for (const auto& peer : peers_) {
      if (peer && !peer->joins_since && peer->trainee->is_finished())
        return {peer->model.validation_loss(), world_.now() - began, figures_.period()};
    }
    for (std::size_t i = 0; row_.has_churn() && i < row_.peers; ++i) draw_death(i);
  }
  return {HUGE_VAL, world_.now() - began, figures_.period()};
}

void FleetBenchmark::found() {
  StandInModel model(data_, row_.has_moments, random_.fork());
  plan_ = plan_for(model.trained(), TrainingMode::automatic);
  plan_.steps = steps_for(plan_, data_.task ? data_.task->steps : 1'000'000);  // or endless
  plan_.grid = Grid::fitting(row_.peers, plan_.largest_group);  // as min_peers chooses it
  for (const FleetMachine& machine : machines_) world_.add_host(machine.host);
  for (std::size_t i = 0; i < row_.peers; ++i) start(i, false);
  const auto is_placed = [](const auto& peer) { return peer->trainee->is_placed(); };
  while (!std::ranges::all_of(peers_, is_placed) && world_.now() < Time{} + 60s) tick();
  for (const auto& peer : peers_) peer->trainee->begin();
}

void FleetBenchmark::start(std::size_t index, bool is_replacement) {
  TraineeOptions options;
  options.membership = {RunId{sha256(as_bytes("fleet"))}, to_bytes("secret"), false};
  options.plan = plan_;
  options.begins_with_the_run = !is_replacement;
  options.hashes_on_demand = true;
  if (index > 0) options.entrance = {world_.host(0).address()};
  if (is_replacement) options.entrance = entrances();
  if (is_replacement && options.entrance.empty()) return;  // the run has died out
  StandInModel model(data_, row_.has_moments, random_.fork());
  peers_[index] =
      std::make_unique<FleetPeer>(std::move(model), machines_[index].local_step, random_.fork());
  FleetPeer& peer = *peers_[index];
  peer.on_step = std::bind_front(&FleetBenchmark::step_settled, this, index);
  Host& host = world_.host(index);
  peer.trainee = &host.start<Trainee>(host, std::move(options), peer);
  if (!is_replacement) return;
  peer.joins_since = world_.now();
  ++figures_.unfinished_joins;
  say(index, fmt::format("starts as {}", host.id().brief()));
}

// Three, because one may die before it answers.
std::vector<Address> FleetBenchmark::entrances() {
  std::vector<Address> open;
  for (std::size_t i = 0; i < row_.peers; ++i) {
    if (!peers_[i] || peers_[i]->joins_since || machines_[i].host.outbound_only) continue;
    open.push_back(world_.host(i).address());
  }
  random_.shuffle(std::span(open));
  open.resize(std::min<std::size_t>(open.size(), 3));
  return open;
}

// A machine that vanished stays away for longer, or its restart would reset the silent links.
void FleetBenchmark::draw_death(std::size_t index) {
  if (!peers_[index] || !deaths_.chance(seconds(fleet_tick) / seconds(row_.life))) return;
  const bool is_silent = deaths_.chance(row_.silent);
  Host& host = world_.host(index);
  say(index, fmt::format("({}) dies{}", host.id().brief(), is_silent ? " silently" : ""));
  dead_.insert(host.id());
  ++figures_.deaths;
  is_silent ? host.vanish() : host.crash();
  peers_[index].reset();
  world_.at(world_.now() + (is_silent ? 15s : 1s), [this, index] {
    world_.host(index).restart_anew();
    start(index, true);
  });
}

void FleetBenchmark::tick() {
  world_.run_until(world_.now() + fleet_tick);
  for (std::size_t i = 0; i < row_.peers; ++i) {
    if (!peers_[i]) continue;
    FleetPeer& peer = *peers_[i];
    figures_.time_alive += fleet_tick;
    figures_.samples_possible += fleet_batch * seconds(fleet_tick) / seconds(peer.local_step);
    figures_.samples_computed += std::exchange(peer.uncounted_samples, 0);
    if (peer.is_follower() && followers_.insert(world_.host(i).id()).second) {
      say(i, "becomes a follower");
    }
    if (peer.joins_since || !machines_[i].is_timed) continue;
    figures_.time_of_peers += fleet_tick;
    count_gaps(peer);
  }
}

void FleetBenchmark::begin_measuring() {
  figures_ = {};
  figures_.chunks_of_a_fragment = ChunkLayout(length_of(plan_, Averaged::change, 0)).count();
  anchors_.clear();
  last_mean_ = world_.now();
  for (const auto& peer : peers_) peer->last_mean = world_.now();
  world_.on_delivery([this](Time, const Host&, const Host&, ByteView frame) {
    figures_.bytes += stand_in_charge(frame);
  });
}

void FleetBenchmark::step_settled(std::size_t index, const StepReport& report) {
  if (row_.traced == index) trace_step(index, report);
  const FleetPeer& peer = *peers_[index];
  if (report.rounds.empty() || peer.is_follower()) return;
  for (const RoundReport& round : report.rounds) count_round(round);
  if (std::ranges::count(report.rounds, RoundOutcome::averaged, &RoundReport::outcome) > 0) {
    count_mean(index);
  }
  if (report.rounds.back().view.none()) return;
  const std::vector<Values> anchors = peer.trainee->auto_training().state_to_offer();
  anchors_[report.step].insert(sampled_hash(anchors[fragment_at(plan_, report.step)]));
}

void FleetBenchmark::count_round(const RoundReport& round) {
  ++figures_.rounds;
  if (round.outcome != RoundOutcome::averaged) ++figures_.failed_rounds;
  figures_.chunks += round.chunks.empty() ? figures_.chunks_of_a_fragment : round.chunks.size();
  figures_.chunks_averaged += chunks_averaged_in(round);
  for (const LostPeer& lost : round.lost) {
    if (!dead_.contains(lost.peer)) lost_alive_.insert(lost.peer);
  }
}

void FleetBenchmark::count_mean(std::size_t index) {
  FleetPeer& peer = *peers_[index];
  if (const auto since = std::exchange(peer.joins_since, std::nullopt)) {
    figures_.joins.push_back(world_.now() - *since);
    --figures_.unfinished_joins;
    say(index, fmt::format("has joined after {:.1f} s", seconds(figures_.joins.back())));
  } else if (machines_[index].is_timed) {
    figures_.periods_of_peers += 1.0 / plan_.fragments;
    count_gaps(peer);
    last_mean_ = world_.now();
  }
  peer.last_mean = world_.now();
}

void FleetBenchmark::count_gaps(const FleetPeer& peer) {
  figures_.longest_gap = std::max(figures_.longest_gap, world_.now() - last_mean_);
  figures_.longest_gap_of_a_peer =
      std::max(figures_.longest_gap_of_a_peer, world_.now() - peer.last_mean);
}

void FleetBenchmark::trace_step(std::size_t index, const StepReport& report) {
  std::string text = fmt::format("step {} ", report.step);
  for (const RoundReport& round : report.rounds) text += trace_of(round) + "; ";
  const auto cadence = peers_[index]->trainee->auto_training().cadence();
  say(index, cadence ? text + cadence->sentence() : text);
}

void FleetBenchmark::say(std::size_t index, const std::string& what) {
  if (log_) log_(fmt::format("{:6.2f} s  peer {} {}", seconds(world_.now() - Time{}), index, what));
}

double FleetBenchmark::most_work() const {
  double most = 0;
  for (const auto& peer : peers_) {
    if (peer && peer->trainee->trains()) most = std::max(most, peer->trainee->shared().work());
  }
  return most;
}

}  // namespace

TrainedFleet train_fleet(FleetRow row, const LetterTask& task) {
  constexpr double in_whole_chunks = 4.0 * 194 * 256 * stand_in_scale;
  row.millions = (in_whole_chunks + 1) / 1e6;
  const FleetLog no_log;
  return FleetBenchmark(row, task.seed, no_log).train(task);
}

FleetFigures run_fleet(const FleetRow& row, std::uint64_t seed, const FleetLog& log) {
  return FleetBenchmark(row, seed, log).run();
}

}  // namespace moshpit::sim
