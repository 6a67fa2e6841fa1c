// While the live peers fit into one group they form one group, whatever grid the plan has.
#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <fmt/format.h>
#include <gtest/gtest.h>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "test/support/test_company.hpp"

namespace moshpit {
namespace {

using namespace std::chrono_literals;

struct Workload {
  Duration batch = 5ms;
  int period = 16;
};

// Averages after a period of batches, or after the batch in which another peer has begun a step.
class BatchLoop {
 public:
  BatchLoop(Loop& loop, Participant& participant, Workload work)
      : loop_(loop), participant_(participant), work_(work), tasks_(loop) {
    tasks_.spawn(run());
  }

  const std::vector<StepReport>& steps() const { return steps_; }

 private:
  Task<> run() {
    Averager& averager = participant_.averager();
    while (true) {
      const std::uint64_t step = averager.steps_begun();
      for (int i = 0; i < work_.period && (i == 0 || averager.newest_step() <= step); ++i) {
        averager.works_for(work_.batch);
        co_await loop_.sleep_for(work_.batch);
      }
      StepRequest request;
      request.step = step + 1;
      request.values = values_of(participant_.plan().elements, 1);
      const auto outcome = co_await participant_.average(std::move(request));
      steps_.push_back(outcome.report);
    }
  }

  Loop& loop_;
  Participant& participant_;
  Workload work_;
  std::vector<StepReport> steps_;
  TaskGroup tasks_;
};

RunPlan endless_plan(const char* grid, std::uint32_t largest_group) {
  RunPlan plan = plan_of(10);
  plan.steps = 0;
  plan.grid = Grid::parse(grid).value();
  plan.largest_group = largest_group;
  return plan;
}

// Peer i runs on host i, and is a little slower than the one before it.
class TrainingRun {
 public:
  TrainingRun(const RunPlan& plan, Workload work, std::uint64_t seed = 1)
      : company_(plan, {}, seed), work_(work), members_{company_.first} {}

  void grow_to(std::size_t peers, const sim::HostOptions& options = {},
               std::optional<std::uint64_t> place = std::nullopt) {
    Application application = company_.application();
    application.place = place;
    while (members_.size() < peers) members_.push_back(&company_.add(application, options));
  }

  void start_all() {
    for (std::size_t i = loops_.size(); i < members_.size(); ++i) {
      const Workload own{work_.batch + work_.batch * static_cast<int>(i) / 20, work_.period};
      loops_.push_back(std::make_unique<BatchLoop>(company_.world.host(i).loop(),
                                                   members_[i]->participant, own));
    }
  }

  // Kills the last peers between two steps.
  void shrink_to(std::size_t peers) {
    pass(work_.batch * work_.period / 2);
    for (; members_.size() > peers; members_.pop_back()) {
      loops_.pop_back();
      company_.world.host(members_.size() - 1).crash();
    }
  }

  void pass(Duration time) { company_.world.run_until(company_.world.now() + time); }

  const std::vector<StepReport>& steps_of(std::size_t peer) const { return loops_[peer]->steps(); }

  // The next steps that a peer ends.
  std::vector<StepReport> next_steps(std::size_t count, std::size_t peer = 0) {
    const std::vector<StepReport>& steps = steps_of(peer);
    const std::size_t before = steps.size();
    const auto are_made = [&] { return steps.size() >= before + count; };
    EXPECT_TRUE(company_.world.run_until(are_made, company_.world.now() + 24h));
    return {steps.begin() + static_cast<std::ptrdiff_t>(before), steps.end()};
  }

  void expect_one_group(std::size_t count, std::size_t peer = 0) {
    for (const StepReport& step : next_steps(count, peer)) {
      ASSERT_EQ(step.rounds.size(), 1U) << "step " << step.step;
      EXPECT_EQ(step.rounds[0].outcome, RoundOutcome::averaged) << "step " << step.step;
      ASSERT_EQ(step.rounds[0].members.size(), loops_.size()) << "step " << step.step;
    }
  }

 private:
  Company company_;
  Workload work_;
  std::vector<Member*> members_;
  std::vector<std::unique_ptr<BatchLoop>> loops_;
};

constexpr Workload long_period{20ms, 500};

TEST(OneGroup, HealthyPeersMeetFromTheFirstStepWhateverWasExpected) {
  // The defaults of Python and of the program, and --expect 100.
  for (const char* grid : {"2x2", "8", "10x10"}) {
    for (const Workload work : {Workload{5ms, 1}, Workload{}, Workload{10s, 4}, long_period}) {
      for (const std::size_t peers : {2, 5}) {
        SCOPED_TRACE(fmt::format("{} peers on {}, {} batches of {} s", peers, grid, work.period,
                                 seconds(work.batch)));
        TrainingRun run(endless_plan(grid, 16), work, peers);
        run.grow_to(peers);
        run.start_all();
        run.expect_one_group(12);
      }
    }
  }
}

TEST(OneGroup, TheLargestGroupIsFilled) {
  TrainingRun run(endless_plan("2x2", 16), {});
  run.grow_to(16);
  run.start_all();
  run.expect_one_group(6);
}

TEST(OneGroup, PeersOfAFixedGridMeetIfTheyFitIntoOneOfItsGroups) {
  for (const auto& [grid, peers] : {std::pair{"2x2", 2}, {"4x4x4", 3}}) {
    SCOPED_TRACE(grid);
    TrainingRun run(endless_plan(grid, 0), {});
    run.grow_to(peers);
    run.start_all();
    run.expect_one_group(12);
  }
}

TEST(OneGroup, APeerWithANamedPlaceMeetsTheOthersInItsFirstStep) {
  TrainingRun run(endless_plan("2x2", 0), {0ms, 1});
  run.grow_to(2, {}, 3);
  run.start_all();
  run.expect_one_group(3, 1);
}

TEST(OneGroup, AJoinerIsInTheGroupFromItsFirstStep) {
  for (const Workload work : {Workload{}, long_period}) {
    TrainingRun run(endless_plan("2x2", 16), work);
    run.grow_to(2);
    run.start_all();
    for (std::size_t peers = 3; peers <= 5; ++peers) {
      run.next_steps(20);  // the agreed grid is full by then
      run.grow_to(peers);
      run.start_all();
      run.expect_one_group(5, peers - 1);
    }
  }
}

TEST(OneGroup, TheSurvivorsOfALargeRunMeetInTheNextStep) {
  for (const std::size_t survivors : {2, 6}) {
    TrainingRun run(endless_plan("5x5", 6), long_period);
    run.grow_to(25);
    run.start_all();
    EXPECT_EQ(run.next_steps(5).back().rounds.size(), 2U);
    run.shrink_to(survivors);
    run.expect_one_group(6);
  }
}

TEST(OneGroup, ARunThatOutgrowsItGoesOnToAGrid) {
  TrainingRun run(endless_plan("2x2", 3), {100ms, 16});
  run.grow_to(3);
  run.start_all();
  run.expect_one_group(6);
  run.grow_to(9);
  run.start_all();
  run.next_steps(8);
  for (const StepReport& step : run.next_steps(3)) {
    ASSERT_EQ(step.rounds.size(), 2U);
    for (const RoundReport& round : step.rounds) EXPECT_EQ(round.members.size(), 3U);
  }
}

TEST(OneGroup, OutboundOnlyPeersCountThoseThatTheyCannotReach) {
  TrainingRun small(endless_plan("3x3", 4), {});
  small.grow_to(4, {.outbound_only = true});
  small.start_all();
  small.expect_one_group(6, 3);

  // Each outbound-only peer has three links, as a peer of a small run would.
  TrainingRun large(endless_plan("3x3", 4), {});
  large.grow_to(3);
  large.grow_to(9, {.outbound_only = true});
  large.start_all();
  for (const StepReport& step : large.next_steps(4, 8)) {
    EXPECT_EQ(step.rounds.front().grid.text(), "3x3");
  }
}

// The simulated round trip is a few milliseconds, and the shortest wait for unknown peers 30 ms.
TEST(OneGroup, ItStartsAsSoonAsEverybodyIsThere) {
  TrainingRun run(endless_plan("2x2", 16), {1ms, 100});
  run.grow_to(3);
  run.start_all();
  run.next_steps(21);
  Duration quickest = Duration::max();
  for (std::size_t step = 0; step < 20; ++step) {
    Duration longest{0};  // the leader's wait, or more
    for (std::size_t peer = 0; peer < 3; ++peer) {
      longest = std::max(longest, run.steps_of(peer).at(step).rounds.front().matching);
    }
    quickest = std::min(quickest, longest);
  }
  EXPECT_LT(quickest, 30ms);
}

}  // namespace
}  // namespace moshpit
