// Steps that follow each other within milliseconds, in a run that keeps its group.
#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <gtest/gtest.h>
#include <utility>
#include <vector>

#include "test/support/test_company.hpp"

namespace moshpit {
namespace {

using namespace std::chrono_literals;

// Begins a step by its timer, or when another peer has begun one.
class RapidSteps {
 public:
  RapidSteps(Loop& loop, Averager& averager) : tasks_(loop) {
    averager.keep_groups();
    tasks_.spawn(run(loop, averager));
  }

  std::vector<RoundReport> rounds;

 private:
  Task<> run(Loop& loop, Averager& averager) {
    while (true) {
      const Time due = loop.now() + 2ms;
      co_await averager.await_newer_step(averager.steps_begun(), due);
      StepRequest request;
      request.values = values_of(10, 1);
      const auto outcome = co_await averager.step(std::move(request));
      rounds.push_back(outcome.report.rounds.front());
    }
  }

  TaskGroup tasks_;
};

// Four peers; the parameter is the seed.
class KeptRun : public testing::TestWithParam<int> {
 protected:
  static constexpr Duration latency = 25ms;

  KeptRun() {
    for (Member* member : {company.first, &company.add(), &company.add(), &company.add()}) {
      start(*member);
    }
    pass(3s + GetParam() * 7ms);
    for (RapidSteps* peer : peers) peer->rounds.clear();
  }

  static RunPlan plan() {
    RunPlan plan = plan_of(10);
    plan.steps = 0;
    plan.grid = Grid::parse("2x2").value();
    plan.largest_group = 16;
    return plan;
  }

  void start(Member& member) {
    sim::Host& host = world.host(peers.size());
    peers.push_back(&host.start<RapidSteps>(host.loop(), member.participant.averager()));
  }

  void pass(Duration time) { world.run_until(world.now() + time); }

  // The first `count` peers have missed no step, and made each one together.
  void expect_together(std::size_t count) {
    ASSERT_FALSE(peers[0]->rounds.empty());
    std::uint64_t step = peers[0]->rounds.front().time.step;
    for (const RoundReport& round : peers[0]->rounds) {
      ASSERT_EQ(round.time.step, step++);
      ASSERT_TRUE(std::ranges::is_sorted(round.members));
      for (std::size_t i = 0; i < count; ++i) {
        const auto at = std::ranges::find(round.members, world.host(i).id());
        ASSERT_TRUE(round.view.test(static_cast<std::size_t>(at - round.members.begin())))
            << "peer " << i << ", step " << round.time.step << ", group of "
            << round.members.size();
      }
    }
  }

  // The peer that begins a step waits for one round trip at most.
  void expect_renewals(std::size_t members) {
    const std::vector<RoundReport>& rounds = peers[0]->rounds;
    const std::size_t before = rounds.size();
    pass(2s);
    EXPECT_GE(rounds.size() - before, 2s / (4 * latency));
    for (std::size_t i = before; i < rounds.size(); ++i) {
      ASSERT_EQ(rounds[i].view.count(), members);
      ASSERT_LE(rounds[i].matching, 2 * latency + 1ms);
    }
  }

  Company company{
      plan(), {.latency_min = 1ms, .latency_max = latency}, static_cast<std::uint64_t>(GetParam())};
  sim::World& world = company.world;
  std::vector<RapidSteps*> peers;
};

TEST_P(KeptRun, AStepCostsTwoMessagesPerPairBesidesTheAllReduce) {
  std::size_t frames = 0;
  world.on_delivery([&](Time, const sim::Host&, const sim::Host&, ByteView) { ++frames; });
  expect_renewals(4);
  world.on_delivery({});
  expect_together(4);
  // Terms and the global step for 12 pairs, one chunk there and back, and what is sent by time.
  EXPECT_LE(frames / peers[0]->rounds.size(), 2U * 12 + 6 + 4);
  EXPECT_EQ(company.first->participant.averager().agreed_grid(), Grid::fitting(4, 16));
}

TEST_P(KeptRun, ANewcomerCostsNothingUntilItAveragesAndThenGetsIn) {
  Member& newcomer = company.add();
  pass(10s);
  expect_renewals(4);
  start(newcomer);
  pass(1s);
  expect_renewals(5);
  expect_together(4);
}

TEST_P(KeptRun, TheOthersStayTogetherWhenAMemberIsKilled) {
  world.host(3).crash();
  pass(2s);
  expect_renewals(3);
  expect_together(3);
}

TEST_P(KeptRun, TheOthersStayTogetherWhenADyingMembersTermsReachOnlySome) {
  world.cut_one_way(world.host(3), world.host(1));
  pass(100ms);
  world.host(3).crash();
  pass(3s);
  expect_renewals(3);
  expect_together(3);
}

TEST_P(KeptRun, AFrozenMemberIsLeftOutAndComesBack) {
  world.host(3).freeze();
  pass(4s);
  expect_renewals(3);
  world.host(3).thaw();
  pass(4s);
  expect_renewals(4);
  expect_together(3);
}

TEST_P(KeptRun, TwoKeptGroupsMergeAfterAPartition) {
  world.split({&world.host(0), &world.host(1)}, {&world.host(2), &world.host(3)});
  pass(30s);
  expect_renewals(2);
  world.heal();
  pass(40s);
  expect_renewals(4);
}

TEST_P(KeptRun, TwoOutboundOnlyPeersMeetByOrdinaryMatchmaking) {
  sim::HostOptions hidden;
  hidden.outbound_only = true;
  start(company.add(company.application(), hidden));
  pass(2s);
  expect_renewals(5);
  start(company.add(company.application(), hidden));
  pass(2s);
  expect_together(4);
  peers[0]->rounds.clear();
  pass(2s);
  expect_together(6);
}

INSTANTIATE_TEST_SUITE_P(Seeds, KeptRun, testing::Range(1, 9));

}  // namespace
}  // namespace moshpit
