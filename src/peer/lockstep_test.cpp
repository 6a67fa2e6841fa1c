// Peers that average whenever a clock on the wall tells them to, and name no step: what a program
// does that has no Trainer.
#include <algorithm>
#include <chrono>
#include <cstddef>
#include <gtest/gtest.h>
#include <string>
#include <vector>

#include "test/support/test_company.hpp"

namespace moshpit {
namespace {

using namespace std::chrono_literals;

constexpr std::size_t everybody = 4;
constexpr std::size_t calls = 12;
constexpr std::size_t left_out = 4;  // by one of them, the first of some

struct March {
  Duration interval;
  Duration delay;  // of who leaves some out, behind the others
};

struct Call {
  std::size_t members = 0;  // of its smallest group
  Duration took{0};
};

class Marcher {
 public:
  Marcher(sim::Host& host, Member& member) : member_(member), loop_(host.loop()), tasks_(loop_) {}

  // Without the calls from `left_out` until `back`.
  void march(Duration after, Duration interval, std::size_t back) {
    tasks_.spawn(run(loop_.now() + after, interval, back));
  }
  bool arrived() const { return made.size() == calls; }

  std::vector<Call> made;

 private:
  Task<> run(Time from, Duration interval, std::size_t back) {
    for (std::size_t i = 0; i < calls; ++i) {
      const Time due = from + static_cast<std::int64_t>(i) * interval;
      co_await loop_.sleep_until(due);
      if (i >= left_out && i < back) {
        made.push_back({});
        continue;
      }
      const Time began = loop_.now();
      StepRequest request;
      request.values = std::vector<float>(10, 1.0f);
      const auto outcome = co_await member_.participant.average(std::move(request));
      std::size_t least = outcome.report.rounds.empty() ? 0 : everybody;
      for (const RoundReport& round : outcome.report.rounds) {
        least = std::min(least, round.members.size());
      }
      made.push_back({least, loop_.now() - began});
    }
  }

  Member& member_;
  Loop& loop_;
  TaskGroup tasks_;
};

RunPlan plan_for_four() {
  RunPlan plan = plan_of(10);
  plan.grid = Grid::parse("2x2").value();
  plan.steps = 0;
  return plan;
}

// Until all have made their calls; one of them is away until `back`.
std::vector<Marcher*> march_all(Company& company, const March& march, std::size_t back) {
  std::vector<Member*> members{company.first};
  while (members.size() < everybody) members.push_back(&company.add());
  std::vector<Marcher*> marchers;
  for (std::size_t i = 0; i < members.size(); ++i) {
    sim::Host& host = company.world.host(i);
    marchers.push_back(&host.start<Marcher>(host, *members[i]));
    const bool is_away = i == 2;
    marchers.back()->march(is_away ? 2s + march.delay : 2s, march.interval,
                           is_away ? back : left_out);
  }
  const auto all_arrived = [&] { return std::ranges::all_of(marchers, &Marcher::arrived); };
  company.world.run_until(all_arrived, company.world.now() + 15min);
  return marchers;
}

// Of each call of each peer from the third one after that on: whether all were in full groups and
// nobody waited.
void march_and_look(const March& march, std::uint64_t seed) {
  Company company(plan_for_four(), {}, seed);
  for (const Marcher* marcher : march_all(company, march, left_out + 1)) {
    ASSERT_TRUE(marcher->arrived());
    for (std::size_t i = left_out + 3; i < calls; ++i) {
      EXPECT_EQ(marcher->made[i].members, 2u) << "call " << i;
      EXPECT_LT(marcher->made[i].took, std::chrono::abs(march.delay) + 150ms) << "call " << i;
    }
  }
}

class Lockstep : public testing::TestWithParam<March> {};

TEST_P(Lockstep, WhoLeftAStepOutMeetsTheOthersAgain) {
  for (std::uint64_t seed = 1; seed <= 5; ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    march_and_look(GetParam(), seed);
  }
}

INSTANTIATE_TEST_SUITE_P(Clocks, Lockstep,
                         testing::Values(March{2s, 0s}, March{2s, 20ms}, March{2s, -100ms},
                                         March{10s, 0s}, March{10s, -300ms}, March{60s, 20ms},
                                         March{60s, -1s}));

// For so long that the others wait for it no longer. It finds them with its second call.
TEST(OutOfStep, WhoAveragesSeldomMeetsTheOthers) {
  Company company(plan_for_four());
  for (const Marcher* marcher : march_all(company, March{2s, 0s}, calls - 2)) {
    ASSERT_TRUE(marcher->arrived());
    EXPECT_EQ(marcher->made.back().members, 2u);
  }
}

// As a peer does that only evaluates from then on. Whoever waits for it does so for half a second.
TEST(OutOfStep, WhoStopsIsSoonAwaitedNoLonger) {
  Company company(plan_for_four());
  for (const Marcher* marcher : march_all(company, March{2s, 0s}, calls)) {
    ASSERT_TRUE(marcher->arrived());
    for (std::size_t i = left_out + 5; i < calls; ++i) {
      EXPECT_LT(marcher->made[i].took, 400ms) << "call " << i;
    }
  }
}

}  // namespace
}  // namespace moshpit
