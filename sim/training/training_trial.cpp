#include "sim/training/training_trial.hpp"

#include <algorithm>
#include <cmath>
#include <fmt/format.h>
#include <limits>
#include <memory>

#include "base/hash.hpp"
#include "sim/swarm/trainee.hpp"
#include "sim/training/probe_model.hpp"
#include "sim/training/training_checker.hpp"
#include "wire/chunk.hpp"
#include "wire/envelope.hpp"
#include "wire/replica_messages.hpp"

namespace moshpit::sim {
namespace {

using namespace std::chrono_literals;
using Log = std::function<void(const std::string&)>;

constexpr double samples_of_a_batch = 8;

NetworkModel network_of(const TrialPlan& plan) {
  NetworkModel network{.bulk_weight = plan.bulk_weight};
  if (plan.sites.empty()) return network;
  network.latency_min = 100us;
  network.latency_max = 300us;
  return network;
}

// Buffers, which are always in fp32, are a single value here.
bool has_weights_in_fp32(ByteView frame) {
  if (const auto chunk = decode_chunk(frame))
    return chunk->header.codec == Codec::fp32 && chunk->header.elements > 1;
  const auto update = frame.size() > ProbeModel::block * sizeof(float)
                          ? decode_piece_update(payload_of(frame))
                          : std::nullopt;
  return update && update->values.size() >= ProbeModel::block * sizeof(float);
}

class Trial;

// One peer's data, device and faults.
class Device final : public Study {
 public:
  Device(Trial& trial, const TrialPlan& plan, std::size_t index, Random random)
      : trial_(trial),
        index_(index),
        model_(random.fork(), plan.is_padded),
        takes_((240ms + 1ms * random.below(20)) * std::lround(1 / plan.speed_of(index))) {}

  TrainedModel trained() override { return model_.trained(); }
  Duration takes() override { return takes_; }
  Duration pause() override;
  Duration time_of_pass(std::size_t values) override;
  double work() override;
  void batch_added() override {
    latest_ = model_.parameters();
    had_optimizer_state_ = model_.has_optimizer_state();
  }
  void exchanged() override;
  void handed_over(const StepRequest& request) override;
  void settled(const StepReport& report, Duration took) override;

  ProbeModel::Parameters parameters() const { return model_.parameters(); }

  // Only the checkpoint is left of the model.
  void save_and_forget();

  std::optional<Checkpoint> checkpoint;
  Trainee* trainee = nullptr;  // null while its process does not run

 private:
  void spoil_batch();

  Trial& trial_;
  std::size_t index_;
  ProbeModel model_;
  Duration takes_;
  ProbeModel::Parameters latest_{};
  std::uint64_t batches_ = 0;
  bool had_optimizer_state_ = false;
  bool resumes_ = false;  // with its next batch or step
  bool had_huge_batch_ = false;
};

class Trial {
 public:
  Trial(const TrialPlan& trial_plan, std::uint64_t seed, const Log& logger)
      : plan(trial_plan), log(logger), checker(trial_plan), world_(seed, network_of(trial_plan)) {}

  TrainingTrialOutcome run();
  Duration now() const { return world_.now() - began_; }
  // The peers that train at this moment and can reach this one. Unequal ones count as many equal
  // ones as make their weighted mean change stand for all of their batches.
  double company_of(std::size_t peer) const;
  // Null if no such fault of the peer is active.
  const TrainingFault* active(TrainingFault::Kind kind, std::size_t peer) const;

  const TrialPlan& plan;
  const Log& log;
  TrainingChecker checker;

 private:
  void start(std::size_t peer, bool is_late);
  void schedule(const TrainingFault& fault);
  void strike(const TrainingFault& fault);
  void kill(std::size_t peer);
  bool collect_ends();
  void add_hosts();

  std::vector<std::unique_ptr<Device>> devices_;  // they outlive the world's trainees
  World world_;
  Time began_{};
};

Duration Device::pause() {
  const TrainingFault* const fault = trial_.active(TrainingFault::Kind::pause, index_);
  return fault != nullptr ? fault->begins + fault->lasts - trial_.now() : 0s;
}

// A pass over the whole model takes 10 ms.
Duration Device::time_of_pass(std::size_t values) {
  return Duration{10ms} * static_cast<Duration::rep>(values) / std::ssize(trained().parameters);
}

void Device::save_and_forget() {
  checkpoint = trainee->checkpoint();
  batch_added();
  model_.forget();
  resumes_ = true;
}

// An average divides by the number of peers, so each local step counts for all of them.
double Device::work() {
  const TrialPlan& plan = trial_.plan;
  if (std::exchange(resumes_, false)) exchanged();
  const bool is_collective = plan.run.mode == TrainingMode::collective;
  model_.compute_gradients(
      is_collective ? static_cast<double>(plan.peers * plan.run.period) : trial_.company_of(index_),
      ProbeModel::trickle_ratio_in(plan.run.mode));
  spoil_batch();
  return samples_of_a_batch;
}

void Device::spoil_batch() {
  using enum TrainingFault::Kind;
  if (++batches_ % 5 == 0 && trial_.active(nan_batches, index_) != nullptr) {
    model_.spoil_gradients(std::numeric_limits<float>::quiet_NaN());
  }
  if (trial_.active(broken, index_) != nullptr) model_.break_optimizer();
  for (const TrainingFault& fault : trial_.plan.faults) {
    const bool is_due =
        fault.kind == huge_batch && fault.peer == index_ && trial_.now() >= fault.begins;
    if (!is_due || std::exchange(had_huge_batch_, true)) continue;
    model_.spoil_gradients(batches_ % 2 == 0 ? 1e30F : 1e6F);
  }
}

void Device::exchanged() {
  const bool was_reset = had_optimizer_state_ && !model_.has_optimizer_state();
  trial_.checker.exchanged(index_, {trial_.now(), latest_, model_.parameters(), {}}, was_reset);
  batch_added();
}

void Device::handed_over(const StepRequest&) {
  if (std::exchange(resumes_, false)) exchanged();
  trial_.checker.step_began(index_, trial_.now(), latest_, model_.parameters());
}

void Device::settled(const StepReport& report, Duration) {
  TrainingChecker::Settled settled{trial_.now(), latest_, model_.parameters(), std::nullopt};
  const RunPlan& run = trial_.plan.run;
  if (run.mode != TrainingMode::moshpit_sgd || run.overlap == 0) {
    const std::uint32_t fragment = fragment_at(run, report.step);
    const Range range = run.mode == TrainingMode::automatic
                            ? share_of(run, trainee->shared().plan().changes, fragment)
                            : trainee->training().parameters_in(fragment);
    const std::vector<float> state = trainee->state();
    settled.shared.emplace();
    for (std::size_t i = range.begin; i < std::min(range.end, latest_.size()); ++i) {
      settled.shared->at(i) = state[i];
    }
  }
  latest_ = model_.parameters();
  if (report.rounds.empty()) return;
  trial_.checker.step_settled(index_, report, settled);
  if (!trial_.log) return;
  std::string groups;
  for (const RoundReport& round : report.rounds) {
    groups +=
        fmt::format(" {}/{} on {} ({:.2f} + {:.2f} s)", round.view.count(), round.members.size(),
                    round.grid.text(), seconds(round.matching), seconds(round.reducing));
    if (!round.sites.empty()) groups += fmt::format(" in site {}", round.sites[round.self]);
    std::set<std::string> losses;
    for (const LostPeer& lost : round.lost) losses.insert(lost.sentence);
    for (const std::string& loss : losses) groups += fmt::format(" [{}]", loss);
  }
  if (run.mode == TrainingMode::automatic) {
    groups += "  " + trainee->auto_training().cadence().value_or(Cadence()).sentence();
  }
  trial_.log(fmt::format(
      "{:6.2f} s  step {:2}  peer {:2}  batches {:6.1f}  canary {:g}  learnt {:8.5f} {}",
      seconds(settled.now), report.step, index_, ProbeModel::counted(latest_),
      latest_[ProbeModel::canary], latest_[ProbeModel::learnt[0]], groups));
}

const TrainingFault* Trial::active(TrainingFault::Kind kind, std::size_t peer) const {
  const auto found = std::ranges::find_if(plan.faults, [&](const TrainingFault& fault) {
    return fault.kind == kind && fault.peer == peer && fault.is_active(now());
  });
  return found == plan.faults.end() ? nullptr : &*found;
}

double Trial::company_of(std::size_t peer) const {
  using enum TrainingFault::Kind;
  std::size_t border = 0;
  for (const TrainingFault& fault : plan.faults) {
    if (fault.kind == partition && fault.is_active(now())) border = fault.peer;
  }
  double speeds = 0;
  double squares = 0;
  for (std::size_t other = 0; other < plan.peers; ++other) {
    const Trainee* const trainee = devices_[other]->trainee;
    const bool trains = trainee != nullptr && trainee->trains() &&
                        active(pause, other) == nullptr && active(freeze, other) == nullptr;
    if (other != peer && !(trains && (other < border) == (peer < border))) continue;
    speeds += plan.speed_of(other);
    squares += plan.speed_of(other) * plan.speed_of(other);
  }
  return speeds * speeds / squares;
}

void Trial::start(std::size_t peer, bool is_late) {
  const RunPlan lengths = plan_for(devices_[peer]->trained(), plan.run.mode);
  TraineeOptions options;
  options.membership = {RunId{sha256(as_bytes("trial"))}, to_bytes("secret"), false};
  options.plan = plan.run;
  options.plan.elements = lengths.elements;
  options.plan.changes = lengths.changes;
  options.plan.target_batch =
      samples_of_a_batch * static_cast<double>(plan.peers * plan.run.period);
  // All others, so that a late peer finds the run on its side of a partition.
  for (std::size_t other = 0; peer > 0 && other < (is_late ? plan.peers : 1); ++other) {
    if (other != peer) options.entrance.push_back(world_.host(other).address());
  }
  options.checkpoint = devices_[peer]->checkpoint;
  options.begins_with_the_run = !is_late;
  Host& host = world_.host(peer);
  devices_[peer]->trainee = &host.start<Trainee>(host, std::move(options), *devices_[peer]);
}

void Trial::kill(std::size_t peer) {
  devices_[peer]->trainee = nullptr;
  world_.host(peer).crash();
}

void Trial::schedule(const TrainingFault& fault) {
  world_.at(began_ + fault.begins, [this, &fault] { strike(fault); });
}

void Trial::strike(const TrainingFault& fault) {
  using Kind = TrainingFault::Kind;
  Host& host = world_.host(fault.peer);
  const Time ends = world_.now() + fault.lasts;
  if (fault.kind == Kind::late_join) start(fault.peer, true);
  if (fault.kind == Kind::kill) kill(fault.peer);
  if (fault.kind == Kind::restart) {
    devices_[fault.peer]->save_and_forget();
    kill(fault.peer);
    host.restart_anew();
    world_.at(ends, [this, &fault] { start(fault.peer, true); });
  }
  if (fault.kind == Kind::freeze) {
    host.freeze();
    world_.at(ends, [&host] { host.thaw(); });
  }
  if (fault.kind == Kind::partition) {
    std::vector<Host*> below;
    std::vector<Host*> others;
    for (std::size_t i = 0; i < plan.peers; ++i) {
      (i < fault.peer ? below : others).push_back(&world_.host(i));
    }
    world_.split(below, others);
    world_.at(ends, [this] { world_.heal(); });
  }
}

// True if nobody trains any more.
bool Trial::collect_ends() {
  bool all_ended = now() > plan.calm_from();
  for (std::size_t peer = 0; peer < plan.peers; ++peer) {
    const Trainee* const trainee = devices_[peer]->trainee;
    if (trainee == nullptr) continue;
    all_ended = all_ended && trainee->is_finished();
    if (!trainee->is_finished()) continue;
    const bool succeeded = trainee->shared().has_final_state();
    checker.finished(peer, succeeded ? std::optional(devices_[peer]->parameters()) : std::nullopt);
    if (plan.others_leave && !devices_[peer]->trainee->participant().serves_late_peer()) kill(peer);
  }
  return all_ended;
}

void Trial::add_hosts() {
  for (std::size_t peer = 0; peer < plan.peers; ++peer) {
    devices_.push_back(std::make_unique<Device>(*this, plan, peer, world_.random().fork()));
    const bool is_slow = plan.has(TrainingFault::Kind::slow_link, peer);
    const double rate = NetworkModel().bytes_per_second / (is_slow ? 16 : 1);
    HostOptions host{.bytes_per_second_up = rate, .bytes_per_second_down = rate};
    if (!plan.sites.empty())
      host.gateway = static_cast<std::uint32_t>(plan.peers) + plan.sites[peer];
    world_.add_host(host);
  }
  for (std::size_t site = 0; !plan.sites.empty() && site <= plan.sites.back(); ++site) {
    world_.add_host(plan.gateway);
  }
  if (!plan.needs_no_download()) return;
  world_.on_delivery([this](Time, const Host&, const Host&, ByteView frame) {
    if (has_weights_in_fp32(frame)) checker.weights_were_sent(now());
  });
}

TrainingTrialOutcome Trial::run() {
  add_hosts();
  for (std::size_t peer = 0; peer < plan.peers; ++peer) {
    if (!plan.has(TrainingFault::Kind::late_join, peer)) start(peer, false);
  }
  const auto is_ready = [](const auto& device) {
    return device->trainee == nullptr || device->trainee->is_placed();
  };
  world_.run_until([&] { return std::ranges::all_of(devices_, is_ready); }, Time{} + 10s);
  began_ = world_.now();
  for (const auto& device : devices_) {
    if (device->trainee != nullptr) device->trainee->begin();
  }
  for (const TrainingFault& fault : plan.faults) schedule(fault);
  while (!collect_ends() && now() < 1000s) world_.run_until(world_.now() + 1s);
  auto findings = checker.conclude();
  return {std::move(findings), checker.steps_compared(), checker.steps_summed(), world_.trace()};
}

}  // namespace

TrainingTrialOutcome run_training_trial(const TrialPlan& plan, std::uint64_t seed, const Log& log) {
  return Trial(plan, seed, log).run();
}

}  // namespace moshpit::sim
