#include "average/presence.hpp"

#include <gtest/gtest.h>
#include <memory>

#include "test/support/test_peer.hpp"

namespace moshpit {
namespace {

using namespace std::chrono_literals;

class Two {
 public:
  std::unique_ptr<Presence> stand(std::size_t peer) {
    return std::make_unique<Presence>(swarm.hosts[peer]->loop(), swarm.peers[peer]->directory,
                                      test_key("cell"), to_bytes("here"));
  }
  TestSwarm swarm{1, 2};
};

// Steps may be minutes apart.
TEST(Presence, WhoeverStandsIsSeenAllTheTimeAndWhoDiedIsForgotten) {
  Two two;
  const auto mine = two.stand(0);
  auto other = two.stand(1);
  two.swarm.pass(1s);
  for (int i = 0; i < 300; ++i) {
    two.swarm.pass(500ms);
    ASSERT_EQ(mine->others().size(), 1u) << "after " << i << " half seconds";
  }
  other.reset();  // without a word, as by a death
  mine->news().reset();
  two.swarm.pass(76s);
  EXPECT_TRUE(mine->others().empty());
  EXPECT_TRUE(mine->news().is_set());
}

// Its new life counts its records from the beginning, once those of the old one have ended.
TEST(Presence, WhoeverComesBackLateIsSeenAgain) {
  Two two;
  const auto mine = two.stand(0);
  auto other = two.stand(1);
  two.swarm.pass(100s);
  other.reset();
  two.swarm.hosts[1]->crash();
  two.swarm.pass(80s);
  ASSERT_TRUE(mine->others().empty());
  two.swarm.hosts[1]->restart();
  two.swarm.peers[1] = &two.swarm.hosts[1]->start<TestPeer>(*two.swarm.hosts[1]);
  two.swarm.settle(two.swarm.peers[1]->join({two.swarm.peers[0]->contact()}));
  other = two.stand(1);
  two.swarm.pass(2s);
  EXPECT_EQ(mine->others().size(), 1u);
}

}  // namespace
}  // namespace moshpit
