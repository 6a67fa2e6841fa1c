// A small run in the simulated world: what the tests of participants and of catch-up have in
// common.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

#include "base/hash.hpp"
#include "loop/task_group.hpp"
#include "peer/participant.hpp"
#include "sim/world.hpp"

namespace moshpit {

inline Membership membership() {
  return {RunId{sha256(as_bytes("run"))}, to_bytes("secret"), false};
}

inline RunPlan plan_of(std::uint64_t elements) {
  RunPlan plan;
  plan.model = "small";
  plan.elements = elements;
  plan.steps = 7;
  plan.seed = 11;
  return plan;
}

inline std::vector<float> values_of(std::uint64_t elements, float first) {
  std::vector<float> values(elements);
  for (std::uint64_t i = 0; i < elements; ++i) values[i] = first + static_cast<float>(i % 1000);
  return values;
}

// What runs on a host.
class Member {
 public:
  explicit Member(sim::Host& host, Membership own = membership())
      : loop_(host.loop()),
        participant(host.loop(), host.transport(), host.credentials(), std::move(own)),
        tasks_(host.loop()) {}

  void join(Application application, Duration patience) {
    tasks_.spawn(run_join(std::move(application), patience));
  }
  void download(Duration patience) { tasks_.spawn(run_download(patience)); }
  void publish(std::uint64_t local_steps) {
    participant.publish(local_steps, 0.5);
    tasks_.spawn(participant.follow_progress());
  }
  void leave() { tasks_.spawn(run_leave()); }
  void look_around() { tasks_.spawn(run_members()); }

  std::optional<Result<void>> joined;
  std::optional<Result<RunState>> state;
  std::optional<std::vector<MemberStatus>> members;

 private:
  Task<> run_join(Application application, Duration patience) {
    const Time deadline = loop_.now() + patience;
    auto result = co_await participant.join(application, deadline);
    joined.emplace(std::move(result));
  }
  Task<> run_download(Duration patience) {
    const Time deadline = loop_.now() + patience;
    auto result = co_await participant.download_state(deadline);
    state.emplace(std::move(result));
  }
  Task<> run_leave() {
    const Time deadline = loop_.now() + std::chrono::seconds(1);
    co_await participant.leave(deadline);
  }
  Task<> run_members() {
    auto all = co_await participant.members();
    members.emplace(std::move(all));
  }

  Loop& loop_;

 public:
  Participant participant;

 private:
  TaskGroup tasks_;
};

// A run whose first member is `first`.
class Company {
 public:
  explicit Company(std::uint64_t elements, sim::NetworkModel model = {})
      : Company(plan_of(elements), model) {}
  explicit Company(const RunPlan& plan, sim::NetworkModel model = {}, std::uint64_t seed = 3)
      : world(seed, model) {
    world.add_host();
    first = &world.host(0).start<Member>(world.host(0));
    first->participant.found(plan, std::nullopt);
  }

  Application application() { return {{world.host(0).address()}, "small", 0, std::nullopt, false}; }

  Member& add(Application application, const sim::HostOptions& options = {}) {
    sim::Host& host = world.add_host(options);
    Member& member = host.start<Member>(host);
    member.join(std::move(application), std::chrono::seconds(15));
    world.run_until([&] { return member.joined.has_value(); },
                    world.now() + std::chrono::seconds(60));
    return member;
  }
  Member& add() { return add(application()); }

  bool downloads(Member& member) {
    return world.run_until([&] { return member.state.has_value(); },
                           world.now() + std::chrono::seconds(60));
  }

  sim::World world;
  Member* first;
};

// Works for a moment and averages, again and again.
class Averaging {
 public:
  Averaging(sim::Host& host, Member& member)
      : member_(member), loop_(host.loop()), tasks_(host.loop()) {
    tasks_.spawn(run());
  }

  std::vector<std::size_t> groups;  // how many were in each; 0 if nothing was averaged

 private:
  Task<> run() {
    while (true) {
      co_await loop_.sleep_for(std::chrono::milliseconds(500));
      StepRequest request;
      request.values = values_of(member_.participant.plan().elements, 1);
      const auto outcome = co_await member_.participant.average(std::move(request));
      const RoundReport& round = outcome.report.rounds.front();
      groups.push_back(round.outcome == RoundOutcome::averaged ? round.members.size() : 0);
    }
  }

  Member& member_;
  Loop& loop_;
  TaskGroup tasks_;
};

// `members`: one on each host, in their order.
inline std::vector<Averaging*> average_all(Company& company, const std::vector<Member*>& members) {
  std::vector<Averaging*> peers;
  for (std::size_t i = 0; i < members.size(); ++i) {
    sim::Host& host = company.world.host(i);
    peers.push_back(&host.start<Averaging>(host, *members[i]));
  }
  return peers;
}

// Until it is a member, or gives up. `known`: where it looks for the others.
inline Member& come_back(Company& company, sim::Host& host, const Address& known) {
  Member& member = host.start<Member>(host);
  Application application;
  application.addresses = {known};
  application.comes_back = true;
  member.join(std::move(application), std::chrono::seconds(90));
  company.world.run_until([&] { return member.joined.has_value(); },
                          company.world.now() + std::chrono::minutes(2));
  return member;
}

}  // namespace moshpit
