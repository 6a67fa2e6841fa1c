// Peers that work on batches and average in between, for minutes: whether they meet, and what one
// that was cut off brings along when it is back.
#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <gtest/gtest.h>
#include <memory>
#include <string>
#include <vector>

#include "test/support/test_company.hpp"

namespace moshpit {
namespace {

using namespace std::chrono_literals;

// Works on batches of `batch`, and averages after four of them, or as soon as it hears after one
// that others do.
class Runner {
 public:
  Runner(Loop& loop, Participant& participant, Duration batch)
      : loop_(loop), participant_(participant), batch_(batch), tasks_(loop) {
    tasks_.spawn(work());
  }

  struct Round {
    std::uint64_t step;
    std::size_t members;
    std::string grid;
    Duration took;  // the step
  };
  const std::vector<Round>& rounds() const { return rounds_; }
  Duration longest_step() const {
    Duration longest{0};
    for (const Round& round : rounds_) longest = std::max(longest, round.took);
    return longest;
  }

 private:
  Task<> work() {
    std::uint64_t step = 0;
    while (true) {
      for (int i = 0; i < 4 && (i == 0 || participant_.averager().newest_step() <= step); ++i) {
        co_await loop_.sleep_for(batch_);
      }
      StepRequest request;
      request.values = values_of(participant_.plan().elements, 1);
      const Time began = loop_.now();
      const auto outcome = co_await participant_.average(std::move(request));
      const Duration took = loop_.now() - began;
      step = outcome.report.step;
      for (const RoundReport& round : outcome.report.rounds) {
        rounds_.push_back(
            {step, std::max<std::size_t>(1, round.members.size()), round.grid.text(), took});
      }
    }
  }

  Loop& loop_;
  Participant& participant_;
  Duration batch_;
  std::vector<Round> rounds_;
  TaskGroup tasks_;
};

// They differ in speed by a third.
struct Crew {
  Crew(const RunPlan& plan, std::size_t peers, Duration batch, const sim::NetworkModel& model = {},
       const sim::HostOptions& others = {})
      : company(plan, model) {
    while (members.size() < peers) members.push_back(&company.add(company.application(), others));
    for (std::size_t i = 0; i < peers; ++i) {
      const Duration own =
          batch + batch * static_cast<std::int64_t>(i) / (3 * static_cast<std::int64_t>(peers));
      runners.push_back(
          std::make_unique<Runner>(company.world.host(i).loop(), members[i]->participant, own));
    }
  }
  void pass(Duration time) { company.world.run_until(company.world.now() + time); }
  std::size_t rounds_within(Duration time, std::size_t runner) {
    const std::size_t before = runners[runner]->rounds().size();
    pass(time);
    return runners[runner]->rounds().size() - before;
  }

  Company company;
  std::vector<Member*> members{company.first};
  std::vector<std::unique_ptr<Runner>> runners;
};

// The first so many reach one another, and nobody else.
void cut_off(sim::World& world, std::size_t count) {
  std::vector<sim::Host*> ones;
  std::vector<sim::Host*> others;
  for (std::size_t i = 0; i < world.size(); ++i) {
    (i < count ? ones : others).push_back(&world.host(i));
  }
  world.split(ones, others);
}

RunPlan plan_on(const char* grid, std::uint32_t largest_group) {
  RunPlan plan = plan_of(10);
  plan.steps = 0;
  plan.grid = Grid::parse(grid).value();
  plan.largest_group = largest_group;
  return plan;
}

// Whoever begins a step waits until the others are through with a batch.
TEST(Pace, PeersWithLongBatchesMeet) {
  for (const Duration batch : {Duration(100ms), Duration(2s)}) {
    Crew crew(plan_on("2", 0), 2, batch);
    crew.pass(200 * batch);
    std::size_t together = 0;
    std::size_t rounds = 0;
    for (const Runner::Round& round : crew.runners[0]->rounds()) {
      ++rounds;
      together += round.members == 2 ? 1 : 0;
    }
    EXPECT_GT(rounds, 20u);
    EXPECT_GE(together + 3, rounds) << seconds(batch) << " s a batch";
  }
}

// The usual first minutes: one begins alone on a grid for eight, and two join.
TEST(Pace, WhoComesToAGridWithHolesHoldsNobodyUp) {
  for (const std::uint32_t largest_group : {16u, 0u}) {
    Company company(plan_on("8", largest_group));
    std::vector<std::unique_ptr<Runner>> runners;
    const auto begin = [&](Member& member) {
      sim::Host& host = company.world.host(runners.size());
      runners.push_back(std::make_unique<Runner>(host.loop(), member.participant, 10ms));
    };
    begin(*company.first);
    company.world.run_until(company.world.now() + 5s);
    for (int i = 0; i < 2; ++i) begin(company.add());
    company.world.run_until(company.world.now() + 10s);
    EXPECT_EQ(runners[0]->rounds().back().members, 3u);
    for (const auto& runner : runners) EXPECT_LT(runner->longest_step(), 1s);
  }
}

// It has counted nobody but itself for two minutes.
TEST(Pace, WhoWasCutOffDoesNotBringItsGridAlong) {
  constexpr std::size_t peers = 16;
  Crew crew(plan_on("4x4", 4), peers, 500ms);
  crew.pass(30s);
  sim::World& world = crew.company.world;
  cut_off(world, 1);
  crew.pass(2min);
  EXPECT_EQ(crew.company.first->participant.averager().grid().text(), "4x4");
  world.heal();
  const std::size_t before = crew.runners[1]->rounds().size();
  crew.pass(30s);
  const auto& rounds = crew.runners[1]->rounds();
  ASSERT_GT(rounds.size(), before + 10);
  for (std::size_t i = before; i < rounds.size(); ++i) {
    ASSERT_EQ(rounds[i].grid, "4x4") << "step " << rounds[i].step;
  }
}

// They have counted two, and their grid is newer than that of the others.
TEST(Pace, TwoWhoWereCutOffTogetherDoNotBringTheirGridAlong) {
  Crew crew(plan_on("4x4", 4), 16, 500ms);
  crew.pass(30s);
  sim::World& world = crew.company.world;
  cut_off(world, 2);
  crew.pass(90s);
  Participant& one = crew.company.first->participant;
  EXPECT_EQ(one.averager().grid().text(), "2");
  world.heal();
  const auto is_back = [&] { return one.averager().grid() == one.plan().grid; };
  EXPECT_TRUE(world.run_until(is_back, world.now() + 2min));
  for (std::size_t i = 2; i < 16; ++i) {
    for (const auto& round : crew.runners[i]->rounds()) {
      ASSERT_NE(round.grid, "2") << "peer " << i << " in step " << round.step;
    }
  }
}

// While the last round on one grid is under way, it has a place on the next one already.
TEST(Pace, APlaceIsToldOfTheGridOfItsTime) {
  Crew crew(plan_on("2", 2), 4, 100ms);
  const auto is_elsewhere = [](const Member* member) {
    const Averager& averager = member->participant.averager();
    const std::string place = averager.place();
    const auto digits = static_cast<std::size_t>(std::ranges::count(place, ','));
    return !place.empty() && digits + 1 != averager.grid().dimensions();
  };
  const auto any_is = [&] { return std::ranges::any_of(crew.members, is_elsewhere); };
  sim::World& world = crew.company.world;
  EXPECT_FALSE(world.run_until(any_is, world.now() + 1min));
  EXPECT_EQ(crew.company.first->participant.averager().grid().text(), "2x2");
}

// It had waited for somebody who does.
TEST(Pace, WhoAcceptsNoConnectionsSaysThatItAverages) {
  RunPlan plan = plan_on("2", 0);
  plan.elements = 600'000;  // for two seconds
  Crew crew(plan, 2, 10ms, {.bytes_per_second = 1e6}, {.outbound_only = true});
  crew.pass(1s);
  EXPECT_EQ(crew.members[1]->participant.averager().explain(), "in a group of 2");
}

// A round takes half a second, and local steps next to nothing.
const sim::NetworkModel far_apart{.latency_min = 100ms, .latency_max = 100ms};

// The only one that others can dial is told to go, and is back after a minute.
TEST(Pace, GuestsWithoutTheirHostDoNotRunAway) {
  Crew crew(plan_on("3", 0), 3, 10ms, far_apart, {.outbound_only = true});
  const std::size_t in_company = crew.rounds_within(1min, 1);
  ASSERT_EQ(crew.runners[1]->rounds().back().members, 3u);
  sim::World& world = crew.company.world;
  sim::Host& host = world.host(0);
  crew.runners[0].reset();
  crew.company.first->leave();
  EXPECT_LT(crew.rounds_within(1min, 1), 3 * in_company);
  const Averager& guest = crew.members[1]->participant.averager();
  const auto says_so = [&] { return guest.explain() == "no other peer is connected"; };
  EXPECT_TRUE(world.run_until(says_so, world.now() + 5s));
  host.crash();
  host.restart();
  Member& back = come_back(crew.company, host, host.address());
  ASSERT_TRUE(back.joined && back.joined->ok());
  crew.runners[0] = std::make_unique<Runner>(host.loop(), back.participant, 10ms);
  const auto meets_all = [](const auto& one) {
    return !one->rounds().empty() && one->rounds().back().members == 3;
  };
  const auto all_meet = [&] { return std::ranges::all_of(crew.runners, meets_all); };
  EXPECT_TRUE(world.run_until(all_meet, world.now() + 3min));
}

// A full grid waits for everybody, unless it is known that somebody is gone.
TEST(Pace, ADeathBetweenTwoStepsHoldsNobodyUp) {
  Crew crew(plan_on("4", 0), 4, 50ms);
  crew.pass(10s);
  const auto trains = [&] {
    return crew.members[0]->participant.averager().explain().starts_with("training");
  };
  ASSERT_TRUE(crew.company.world.run_until(trains, crew.company.world.now() + 5s));
  crew.pass(10ms);
  crew.runners[3].reset();
  crew.company.world.host(3).crash();
  const std::size_t before = crew.runners[0]->rounds().size();
  crew.pass(2s);
  const auto& rounds = crew.runners[0]->rounds();
  ASSERT_GT(rounds.size(), before);
  EXPECT_EQ(rounds[before].members, 3u);
  EXPECT_LT(rounds[before].took, 250ms);
}

// The round in which it fell silent lasts many times as long as others.
TEST(Pace, WhoseCompanyFallsSilentInARoundGoesOnAsBefore) {
  RunPlan plan = plan_on("2", 0);
  plan.elements = 100'000;
  Crew crew(plan, 2, 1ms);
  crew.pass(10s);
  const std::size_t in_company = crew.rounds_within(20s, 0);
  sim::World& world = crew.company.world;
  const auto averages = [&] {
    return crew.members[0]->participant.averager().explain().starts_with("in a group");
  };
  ASSERT_TRUE(world.run_until(averages, world.now() + 5s));
  crew.runners[1].reset();
  world.host(1).vanish();
  crew.pass(30s);
  EXPECT_GT(crew.rounds_within(20s, 0), in_company / 4);
}

// As `moshpit status` does.
TEST(Pace, WhoeverOnlyLooksEndsNoOutage) {
  Crew crew(plan_on("2", 0), 2, 10ms, far_apart);
  const std::size_t in_company = crew.rounds_within(1min, 0);
  crew.runners[1].reset();
  crew.company.world.host(1).vanish();
  crew.pass(30s);  // until its silence is noticed
  Application application = crew.company.application();
  application.observer = true;
  Member& observer = crew.company.add(std::move(application));
  ASSERT_TRUE(observer.joined && observer.joined->ok());
  observer.leave();
  crew.pass(2s);
  EXPECT_LT(crew.rounds_within(1min, 0), 3 * in_company);
}

}  // namespace
}  // namespace moshpit
