// Machines with one pre-made invite in the simulated world, and the checker of what they make of
// it. The world's thread.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <fmt/format.h>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "peer/premade_invite.hpp"
#include "peer/rendezvous.hpp"
#include "sim/world.hpp"

namespace moshpit {

struct MachineRole {
  std::uint64_t checkpoint_step = 0;
  bool has_odd_plan = false;
  bool never_trains = false;
};

// What runs on a machine.
class MeetingProgram {
 public:
  MeetingProgram(sim::Host& host, const std::vector<Address>& points, MachineRole role)
      : role_(role),
        loop_(host.loop()),
        participant_(host.loop(), host.transport(), host.credentials(), membership_of(host, role)),
        rendezvous_(participant_, options_of(points, role)),
        tasks_(host.loop()) {
    tasks_.spawn(take_part());
  }

  const MachineRole& role() const { return role_; }
  Rendezvous::Status status() const { return rendezvous_.status(); }
  std::uint64_t step() const { return participant_.averager().newest_step(); }
  std::size_t members_seen() const { return members_seen_; }

 private:
  static Membership membership_of(sim::Host& host, MachineRole role) {
    const Bytes secret = to_bytes("secret");
    return {premade_run_id(secret), secret, host.transport().addresses().empty(),
            role.never_trains};
  }

  static Rendezvous::Options options_of(const std::vector<Address>& points, MachineRole role) {
    if (role.never_trains) return {.meeting_points = points, .observer = true};
    RunPlan plan;
    plan.model = "small";
    plan.elements = 10;
    plan.period = role.has_odd_plan ? 4 : 16;
    return {points, {.plan = plan, .checkpoint_step = role.checkpoint_step}};
  }

  Task<> take_part() {
    const Time never = loop_.now() + std::chrono::hours(1);
    const auto status = co_await rendezvous_.await_status(never);
    if (!status.outcome || !*status.outcome || role_.never_trains) co_return;
    participant_.publish(1, 0.5);
    tasks_.spawn(participant_.follow_progress());
    while (true) {
      const auto members = co_await participant_.members();
      members_seen_ = members.size();
      co_await loop_.sleep_for(between_looks);
    }
  }

  static constexpr Duration between_looks = std::chrono::seconds(5);

  MachineRole role_;
  std::size_t members_seen_ = 0;
  Loop& loop_;
  Participant participant_;
  Rendezvous rendezvous_;
  TaskGroup tasks_;
};

// The first machines are the meeting points.
class MeetingWorld {
 public:
  MeetingWorld(std::uint64_t seed, const std::vector<sim::HostOptions>& machines,
               std::size_t meeting_points, sim::NetworkModel model = {})
      : world(seed, model), programs_(machines.size()) {
    for (const sim::HostOptions& options : machines) world.add_host(options);
    for (std::size_t i = 0; i < meeting_points; ++i) points_.push_back(world.host(i).address());
  }

  void start(std::size_t machine, MachineRole role = {}, Duration delay = {}) {
    world.at(world.now() + delay, [this, machine, role] {
      sim::Host& host = world.host(machine);
      if (!host.running()) host.restart_anew();
      programs_[machine] = &host.start<MeetingProgram>(host, points_, role);
    });
  }

  void kill(std::size_t machine, bool silently = false) {
    sim::Host& host = world.host(machine);
    if (host.running()) silently ? host.vanish() : host.crash();
    programs_[machine] = nullptr;
  }

  void run_for(Duration duration) { world.run_until(world.now() + duration); }
  const MeetingProgram& program(std::size_t machine) const { return *programs_.at(machine); }

  std::size_t starters() const {
    return static_cast<std::size_t>(std::ranges::count_if(programs_, [](const auto* program) {
      return program != nullptr && program->status().started_the_run;
    }));
  }

  // The checker: the first broken promise, or an empty string. All trainers with the usual plan are
  // in one run at `step`, and any other is refused with the difference.
  std::string violation(std::uint64_t step) const {
    const auto trainers = std::ranges::count_if(programs_, [](const auto* program) {
      return program != nullptr && !program->role().never_trains && !program->role().has_odd_plan;
    });
    for (std::size_t i = 0; i < programs_.size(); ++i) {
      if (programs_[i] == nullptr || programs_[i]->role().never_trains) continue;
      const std::string found = violation_at(*programs_[i], step, trainers);
      if (!found.empty()) return fmt::format("machine {} {}", i, found);
    }
    return "";
  }

  sim::World world;

 private:
  static std::string violation_at(const MeetingProgram& program, std::uint64_t step,
                                  std::ptrdiff_t trainers) {
    const Rendezvous::Status status = program.status();
    if (!status.outcome) return "still waits: " + status.waiting_for;
    const std::string error = *status.outcome ? "" : status.outcome->error().message();
    if (program.role().has_odd_plan) {
      const bool is_told = error.find("period is 16 and not 4") != std::string::npos;
      return is_told ? "" : "was not refused with the difference";
    }
    if (!error.empty()) return "failed: " + error;
    if (program.step() != step) return fmt::format("is at step {}, not {}", program.step(), step);
    if (std::cmp_less(program.members_seen(), trainers)) {
      return fmt::format("sees {} of {} trainers", program.members_seen(), trainers);
    }
    return "";
  }

  std::vector<Address> points_;
  std::vector<MeetingProgram*> programs_;
};

}  // namespace moshpit
