// Peers of one run that cannot all reach one another, though each of them accepts connections: some
// speak IPv4 only, or a firewall stands between two of the places.
#include <algorithm>
#include <chrono>
#include <cstddef>
#include <gtest/gtest.h>
#include <span>
#include <vector>

#include "test/support/test_company.hpp"

namespace moshpit {
namespace {

using namespace std::chrono_literals;

constexpr std::size_t steps = 20;

TEST(Apart, TwoWithoutAPathBetweenThemAverageThroughTheOthers) {
  RunPlan plan = plan_of(1000);
  plan.grid = Grid::create(4, 1).value();
  plan.steps = 0;
  Company company(plan);
  std::vector<Member*> members{company.first, &company.add(), &company.add()};
  sim::Host& late = company.world.add_host();
  company.world.cut(company.world.host(1), late);
  members.push_back(&late.start<Member>(late));
  members.back()->join(company.application(), 15s);
  ASSERT_TRUE(company.world.run_until([&] { return members.back()->joined.has_value(); },
                                      company.world.now() + 60s));
  const std::vector<Averaging*> peers = average_all(company, members);
  const auto is_done = [](const Averaging* peer) { return peer->groups.size() >= steps; };
  const auto all_done = [&] { return std::ranges::all_of(peers, is_done); };
  ASSERT_TRUE(company.world.run_until(all_done, company.world.now() + 10min));
  for (const Averaging* peer : peers) {
    const auto together = std::ranges::count(std::span(peer->groups).first(steps), members.size());
    EXPECT_GE(together, steps - 5) << testing::PrintToString(peer->groups);
  }
}

}  // namespace
}  // namespace moshpit
