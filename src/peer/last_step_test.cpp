// Whom a peer waits for when it calls everybody to the last step, as Trainer::finish() does.
#include <chrono>
#include <gtest/gtest.h>
#include <optional>

#include "test/support/test_company.hpp"

namespace moshpit {
namespace {

using namespace std::chrono_literals;

// The founder finishes. The other peers have published their progress, and make no step.
class LastStep : public testing::Test {
 protected:
  sim::Host& add_peer(const sim::HostOptions& options = {}) {
    company_.add(company_.application(), options).publish(1);
    world().run_until(world().now() + 2s);
    return world().host(world().size() - 1);
  }

  // Whether the founder has stopped waiting after so long.
  bool finishes_within(Duration time) {
    if (tasks_.running() == 0) tasks_.spawn(finish());
    return world().run_until([this] { return met_; }, world().now() + time);
  }

  sim::World& world() { return company_.world; }

 private:
  Task<> finish() {
    Participant& founder = company_.first->participant;
    const Time deadline = founder.network().loop().now() + 1h;
    const bool met = co_await founder.meet(5, deadline);
    met_ = met;
  }

  Company company_{10};
  bool met_ = false;
  TaskGroup tasks_{company_.world.host(0).loop()};
};

TEST_F(LastStep, APeerInALongBatchIsAwaited) {
  add_peer();
  EXPECT_FALSE(finishes_within(10min));
}

TEST_F(LastStep, AnOutboundOnlyPeerInALongBatchIsAwaited) {
  add_peer({.outbound_only = true});
  EXPECT_FALSE(finishes_within(10min));
}

// Its machine acknowledges what is sent, as it does while a child process holds the sockets.
TEST_F(LastStep, AFrozenPeerIsNotAwaited) {
  add_peer().freeze();
  EXPECT_TRUE(finishes_within(10s));
}

TEST_F(LastStep, APeerThatFreezesWhileItIsAwaitedIsGivenUp) {
  sim::Host& other = add_peer();
  ASSERT_FALSE(finishes_within(1min));
  other.freeze();
  EXPECT_TRUE(finishes_within(10s));
}

TEST_F(LastStep, AKilledOutboundOnlyPeerIsNotAwaitedUntilItsRecordExpires) {
  add_peer({.outbound_only = true}).crash();
  EXPECT_TRUE(finishes_within(5s));
}

TEST_F(LastStep, APeerThatMayHaveLostItsOwnNetworkWaitsAMinute) {
  sim::Host& other = add_peer();
  world().split({&world().host(0)}, {&other});
  EXPECT_FALSE(finishes_within(55s));
  EXPECT_TRUE(finishes_within(30s));
}

}  // namespace
}  // namespace moshpit
