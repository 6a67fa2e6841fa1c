#include <gtest/gtest.h>

#include "test/support/network_test_swarm.hpp"

namespace moshpit {
namespace {

TEST(NetworkCrowd, AThousandPeersDialOneAddressAtOnce) {
  using namespace std::chrono_literals;
  sim::World world(1, {.latency_min = 25ms, .latency_max = 25ms});
  sim::Host& hub = world.add_host();
  hub.start<Member>(hub);
  std::vector<Member*> members(1000);
  for (Member*& member : members) {
    sim::Host& host = world.add_host();
    member = &host.start<Member>(host);
    member->connect_to(hub.address());
  }
  world.run_until(world.now() + 3s);
  for (const Member* member : members) ASSERT_TRUE(member->learnt && member->learnt->ok());
}

}  // namespace

}  // namespace moshpit
