// WatchedFleet: a simulated auto run with an owner, one machine that only watches, and the truth
// about the run. The world's thread.
#pragma once

#include <chrono>
#include <fmt/format.h>
#include <gtest/gtest.h>
#include <optional>
#include <vector>

#include "sim/training/auto_fleet.hpp"
#include "test/status/status_checker.hpp"
#include "test/support/order_world.hpp"

namespace moshpit {

// Publishes after a batch what a Trainer would, and so nothing while training waits.
class ProgressPublisher {
 public:
  ProgressPublisher(sim::Host& host, sim::Trainee& trainee, const Duration& paused)
      : trainee_(trainee), paused_(paused), loop_(host.loop()), tasks_(loop_) {
    tasks_.spawn(publish());
  }

 private:
  Task<> publish() {
    const Time began = loop_.now() - paused_;
    for (std::uint64_t steps = 0;;) {
      co_await loop_.sleep_for(sim::FleetOptions::local_step);
      if (!trainee_.trains() || steps == trainee_.auto_training().local_steps()) continue;
      steps = trainee_.auto_training().local_steps();
      TimeUse use;
      use.seconds[TimeUse::waiting] = seconds(trainee_.waited());
      use.seconds[TimeUse::training] = seconds(loop_.now() - began - paused_ - trainee_.waited());
      trainee_.participant().note_time_use(use);
      trainee_.participant().publish(steps, 1);
    }
  }

  sim::Trainee& trainee_;
  const Duration& paused_;
  Loop& loop_;
  TaskGroup tasks_;
};

// As `moshpit watch`. It also passes on the owner's orders.
class StatusWatcher {
 public:
  StatusWatcher(sim::Host& host, Membership membership, const Address& entrance)
      : participant_(host.loop(), host.transport(), host.credentials(), std::move(membership)),
        tasks_(host.loop()) {
    tasks_.spawn(watch(entrance));
  }

  const Participant& participant() const { return participant_; }

  std::vector<MemberStatus> members;
  OwnerStatus owner;
  std::optional<Bytes> orders;

 private:
  Task<> watch(Address entrance) {
    Network& network = participant_.network();
    Application application;
    application.addresses = {entrance};
    application.observer = true;
    const Time deadline = network.loop().now() + std::chrono::minutes(1);
    const auto entered = co_await participant_.join(std::move(application), deadline);
    EXPECT_TRUE(entered.ok()) << entered.error().message();
    while (entered.ok()) {
      if (const auto given = std::exchange(orders, std::nullopt)) network.hear_orders(*given);
      auto found = co_await participant_.members();
      members = std::move(found);
      owner.is_paused = network.authority()->orders().command == RunCommand::pause;
      co_await network.loop().sleep_for(std::chrono::seconds(1));
    }
  }

  Participant participant_;
  TaskGroup tasks_;
};

// Machine i belongs to the member "m" + i.
class WatchedFleet {
 public:
  static constexpr std::size_t size = 5;

  explicit WatchedFleet(std::uint64_t seed) : fleet_(options(seed)) {
    for (std::size_t i = 0; i < size; ++i) note_start(i);
    sim::Host& host = world().add_host();
    Membership membership = owner_.membership_for({"owner", GrantRole::owner});
    membership.observer = true;
    watcher_ = &host.start<StatusWatcher>(host, std::move(membership), world().host(0).address());
    world().on_delivery(
        [this, &host](Time, const sim::Host& from, const sim::Host&, ByteView frame) {
          if (&from != &host) bytes_ += static_cast<double>(frame.size());
        });
  }

  sim::World& world() { return fleet_.world(); }
  void run_for(Duration duration) { fleet_.run_for(duration); }
  void kill(std::size_t machine, bool is_silent) {
    processes_.erase(machine);
    is_silent ? world().host(machine).vanish() : world().host(machine).crash();
  }
  void replace(std::size_t machine) {
    fleet_.replace(machine, 0);
    note_start(machine);
  }
  void remove(std::size_t machine) {
    owner_.orders.removals.push_back({fmt::format("m{}", machine), owner_.orders.number + 1});
    give_order();
    processes_.erase(machine);
  }
  void pause(Duration duration) {
    pause_began_ = world().now();
    pause_ends_ = pause_began_ + duration;
    owner_.orders.command = RunCommand::pause;
    give_order();
    world().at(pause_ends_, [this, duration] {
      paused_ += duration;
      owner_.orders.command = RunCommand::train;
      give_order();
    });
  }
  // The machines reach the watcher, but not each other.
  void stall() {
    for (std::size_t i = 0; i < size * size; ++i) {
      if (i / size < i % size) world().cut(world().host(i / size), world().host(i % size));
    }
    stalled_since_ = world().now();
  }
  void heal() {
    world().heal();
    stalled_since_.reset();
  }

  // Runs for 10 s to measure the rates.
  FleetTruth truth() {
    constexpr std::chrono::seconds span(10);
    const double work = fleet_.peer(0).auto_training().work();
    bytes_ = 0;
    run_for(span);
    const double gained = stalled_since_ ? 0 : fleet_.peer(0).auto_training().work() - work;
    FleetTruth truth{
        .state = state(),
        .computed = {},
        .samples_per_second = gained / seconds(span),
        .of_one_machine = sim::FleetModel::batch_size / seconds(sim::FleetOptions::local_step),
        .bytes_per_second = bytes_ / seconds(span)};
    add_goodput(truth);
    return truth;
  }

  const std::vector<MemberStatus>& members() const { return watcher_->members; }
  Diagnosis diagnosis() const {
    const RunPlan& plan = watcher_->participant().plan();
    return diagnose(plan, plan.grid, members(), {}, watcher_->owner);
  }
  std::string violation() {
    const FleetTruth now = truth();
    return status_violation(members(), diagnosis(), now);
  }

 private:
  struct Process {
    Time began;  // less the pauses before
    double samples_before = 0;
  };

  sim::FleetOptions options(std::uint64_t seed) {
    return {.speeds = std::vector(size, 1.0),
            .steps = 100'000,
            .seed = seed,
            .network = {.latency_min = std::chrono::milliseconds(20),
                        .latency_max = std::chrono::milliseconds(40)},
            .membership =
                [this](std::size_t i) { return owner_.membership_for({fmt::format("m{}", i)}); },
            .pause = [this] { return std::max(Duration{0}, pause_ends_ - world().now()); }};
  }

  void note_start(std::size_t machine) {
    sim::Host& host = world().host(machine);
    host.start<ProgressPublisher>(host, fleet_.peer(machine), paused_);
    processes_[machine] = {world().now() - paused_, fleet_.samples_of(machine)};
  }

  void give_order() { watcher_->orders = owner_.sign_next(); }

  RunCondition state() const {
    if (owner_.orders.command == RunCommand::pause) return RunCondition::paused;
    return stalled_since_ ? RunCondition::stalled : RunCondition::training;
  }

  void add_goodput(FleetTruth& truth) {
    const Time now = world().now();
    const Time until = state() == RunCondition::paused ? pause_began_ : now;
    double useful = 0;
    double all = 0;
    for (const auto& [machine, process] : processes_) {
      const double samples = fleet_.samples_of(machine) - process.samples_before;
      truth.computed[world().host(machine).id()] = samples;
      useful += std::min(samples / truth.of_one_machine,
                         seconds(stalled_since_.value_or(until) - paused_ - process.began));
      all += seconds(until - paused_ - process.began);
    }
    truth.goodput = useful / all;
  }

  SimulatedOwner owner_;
  Time pause_began_{};
  Time pause_ends_{};
  Duration paused_{0};
  std::optional<Time> stalled_since_;
  double bytes_ = 0;
  std::map<std::size_t, Process> processes_;  // of the present machines
  sim::AutoFleet fleet_;
  StatusWatcher* watcher_ = nullptr;
};

}  // namespace moshpit
