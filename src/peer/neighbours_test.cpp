// Peers in one house, which nobody outside can dial, when the one through which they joined the run
// is gone.
#include <algorithm>
#include <chrono>
#include <cstddef>
#include <gtest/gtest.h>
#include <vector>

#include "test/support/test_company.hpp"

namespace moshpit {
namespace {

using namespace std::chrono_literals;

TEST(Neighbours, AverageWithEachOtherWhenTheOnlyPeerThatAllCouldDialIsGone) {
  RunPlan plan = plan_of(1000);
  plan.grid = Grid::create(4, 1).value();
  plan.steps = 0;
  Company company(plan);
  std::vector<Member*> members{company.first};
  for (int i = 0; i < 3; ++i) {
    sim::HostOptions options{.house = 1};
    options.outbound_only = options.unaware = i == 1;  // not even its neighbours can dial that one
    members.push_back(&company.add(company.application(), options));
    ASSERT_TRUE(members.back()->joined && members.back()->joined->ok());
  }
  std::vector<Averaging*> peers = average_all(company, members);
  const auto in_one_group = [&peers] {
    return std::ranges::all_of(peers, [&peers](const Averaging* peer) {
      return !peer->groups.empty() && peer->groups.back() == peers.size();
    });
  };
  ASSERT_TRUE(company.world.run_until(in_one_group, company.world.now() + 1min));
  peers.erase(peers.begin());
  company.world.host(0).crash();
  EXPECT_TRUE(company.world.run_until(in_one_group, company.world.now() + 3min));
}

}  // namespace
}  // namespace moshpit
