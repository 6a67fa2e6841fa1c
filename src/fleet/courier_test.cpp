#include "fleet/courier.hpp"

#include <gtest/gtest.h>

#include "test/support/network_test_swarm.hpp"

namespace moshpit {
namespace {

using namespace std::chrono_literals;

TEST(Courier, ALongLetterToManyPeersSilencesNoLinkAndIsNotOvertaken) {
  sim::World world(1);
  sim::Host& host = world.add_host({.bytes_per_second_up = 1e6});
  Member& sender = host.start<Member>(host);
  std::vector<Member*> members(120);
  std::vector<PeerId> all;
  for (Member*& member : members) {
    sim::Host& other = world.add_host();
    member = &other.start<Member>(other);
    member->network.serve(Protocol::fleet, *member);
    member->connect(sender.contact());
    all.push_back(other.id());
  }
  world.run_until(world.now() + 1s);
  Courier courier(sender.network, [](const PeerId&) {});
  const std::size_t first = courier.send({all, StepCall{.ruling = Bytes(100'000)}});
  courier.send({all, Seal()});
  world.run_until(world.now() + 6s);
  EXPECT_EQ(members.front()->heard.size(), 2U);
  world.run_until(world.now() + 14s);
  for (const Member* member : members) {
    ASSERT_TRUE(member->lost.empty());
    ASSERT_EQ(member->heard.size(), 2U);
    EXPECT_EQ(member->heard[0].size(), first);
  }
}

}  // namespace

}  // namespace moshpit
