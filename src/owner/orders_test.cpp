// Scenarios for an owner's orders, under the checker of test/support/order_world.hpp.
#include <gtest/gtest.h>

#include "base/sanitized.hpp"
#include "moshpit/trained_model.hpp"
#include "peer/helper_peer.hpp"
#include "sim/swarm/wrapped_transport.hpp"
#include "test/support/network_test_swarm.hpp"
#include "test/support/order_world.hpp"

namespace moshpit {
namespace {

using namespace std::chrono_literals;

constexpr std::size_t ordered_machines = 12;

void give_random_order(OrderWorld& fleet, Random& random) {
  Orders& orders = fleet.owner.orders;
  const std::uint64_t kind = random.below(3);
  if (kind == 0) orders.command = static_cast<RunCommand>(random.below(3));
  if (kind == 1) orders.rollback.order = orders.number + 1;
  if (kind == 2) {
    orders.removals.push_back({OrderWorld::member_of(6 + random.below(6)), orders.number + 1});
  }
  fleet.peer(random.below(6)).give(fleet.owner.sign_next());
  fleet.run_for(100ms);
}

void split_at_random(sim::World& world, Random& random) {
  std::array<std::vector<sim::Host*>, 2> sides;
  for (std::size_t i = 0; i < world.size(); ++i)
    sides.at(random.below(2)).push_back(&world.host(i));
  world.split(sides[0], sides[1]);
}

std::string trial_of_orders(std::uint64_t seed, bool loses_disks) {
  OrderWorld fleet(seed, ordered_machines, {.latency_max = 80ms, .loss = 0.002});
  Random random(seed);
  fleet.run_for(15s);
  for (int phase = 0; phase < 8; ++phase) {
    if (random.chance(0.5)) fleet.world.heal();
    if (random.chance(0.4)) split_at_random(fleet.world, random);
    give_random_order(fleet, random);
    const bool restarts_all = phase == 5;
    for (std::size_t i = 0; i < ordered_machines; ++i) {
      if (loses_disks) fleet.disks[i].clear();
      if (restarts_all || random.chance(0.2)) fleet.restart(i);
    }
    fleet.run_for(std::chrono::milliseconds(random.below(20'000)));
  }
  fleet.world.heal();
  fleet.run_for(60s);
  for (std::size_t i = 0; i < ordered_machines; ++i) {
    EXPECT_TRUE(loses_disks || fleet.is_removed(i) || fleet.peer(i).is_member()) << i;
  }
  return fleet.violation();
}

TEST(Orders, HoldUnderPartitionsAndChurn) {
  for (std::uint64_t seed = 1; seed <= (sanitized ? 3 : 30); ++seed) {
    SCOPED_TRACE(testing::Message() << "seed " << seed);
    ASSERT_EQ(trial_of_orders(seed, false), "");
  }
}

TEST(Orders, TheCheckerFindsMachinesThatForgetOrMissThem) {
  EXPECT_TRUE(trial_of_orders(1, true).starts_with("O1"));
  OrderWorld fleet(1, 4);
  fleet.world.split({&fleet.world.host(3)},
                    {&fleet.world.host(0), &fleet.world.host(1), &fleet.world.host(2)});
  fleet.peer(0).give(fleet.owner.sign_next());
  fleet.run_for(20s);
  EXPECT_EQ(fleet.violation(), "O4: 1 machines lack the latest order");
}

TEST(Orders, AnOldCopyOfTheKeyUndoesNoRemoval) {
  for (std::uint64_t seed = 1; seed <= 5; ++seed) {
    OrderWorld fleet(seed, 8);
    Random random(seed);
    fleet.run_for(15s);
    fleet.owner.orders.removals = {{OrderWorld::member_of(7), 1}};
    split_at_random(fleet.world, random);
    fleet.peer(0).give(fleet.owner.sign_next());
    const Orders stale{5, RunCommand::pause};
    fleet.peer(1 + random.below(5)).give(fleet.owner.sign(stale));
    fleet.run_for(10s);
    fleet.world.heal();
    fleet.run_for(40s);
    fleet.owner.orders = merged(fleet.owner.orders, stale);
    fleet.peer(0).give(fleet.owner.sign_next());
    fleet.run_for(40s);
    ASSERT_EQ(fleet.violation(), "") << seed;
  }
}

TEST(Orders, AGuestWhoIsFirstCannotChangeASignedPlan) {
  for (std::uint64_t seed = 1; seed <= 5; ++seed) {
    OrderWorld fleet(seed, 6);
    fleet.run_for(15s);
    fleet.owner.orders.plan = bound_to({.order = 1}, OrderedPeer::small_plan());
    fleet.peer(0).give(fleet.owner.sign_next());
    fleet.run_for(1s);
    fleet.disks[5] = fleet.disks[4] = {};
    for (std::size_t i = 0; i < 6; ++i) fleet.restart(i, OrderedPeer::small_plan(i < 2 ? 16 : 4));
    fleet.run_for(60s);
    ASSERT_EQ(fleet.violation(), "") << seed;
    for (std::size_t i = 0; i < 6; ++i) EXPECT_EQ(fleet.peer(i).is_member(), i < 2) << i;
  }
}

TEST(Orders, ASignedLengthReplacesThatOfThePlanForAll) {
  RunPlan plan = OrderedPeer::small_plan();
  plan.steps = steps_for(plan, 160);
  SignedPlan signed_plan = bound_to({}, plan);
  RunPlan longer = plan;
  longer.steps = steps_for(plan, 320);
  EXPECT_TRUE(objection_to(longer, signed_plan, {"guest"}));
  EXPECT_FALSE(objection_to(longer, signed_plan, {"owner"}));
  signed_plan.steps = 320;
  for (const char* name : {"guest", "owner"}) {
    EXPECT_FALSE(objection_to(longer, signed_plan, {name})) << name;
    EXPECT_TRUE(objection_to(plan, signed_plan, {name})) << name;
  }
}

TEST(Orders, Reach64PeersWithinFiveSeconds) {
  OrderWorld fleet(1, 64, {.latency_min = 20ms, .latency_max = 150ms, .loss = 0.005});
  fleet.run_for(30s);
  const Time began = fleet.world.now();
  fleet.peer(63).give(fleet.owner.sign_next());
  EXPECT_TRUE(
      fleet.world.run_until([&] { return fleet.machines_without_latest() == 0; }, began + 5s));
  RecordProperty("milliseconds", static_cast<int>((fleet.world.now() - began) / 1ms));
}

// Serves every protocol of the model, and counts what arrives.
class Eavesdropper final : public Service {
 public:
  static constexpr std::array protocols{
      Protocol::match,  Protocol::reduce, Protocol::train,    Protocol::pieces,   Protocol::replica,
      Protocol::extras, Protocol::shape,  Protocol::bulletin, Protocol::rollback, Protocol::shelf};

  Eavesdropper(sim::Host& host, Membership membership, std::optional<Address> other)
      : network_(host.loop(), host.transport(), host.credentials(), std::move(membership)),
        tasks_(host.loop()) {
    for (const Protocol protocol : protocols) network_.serve(protocol, *this);
    tasks_.spawn(talk(std::move(other)));
  }

  std::size_t heard = 0;
  std::size_t plan_questions = 0;

 private:
  Task<> talk(std::optional<Address> other) {
    const Time deadline = network_.loop().now() + 10s;
    if (other) {
      [[maybe_unused]] const auto linked = co_await network_.connect_to(*other, deadline);
    }
    co_await network_.loop().sleep_for(1s);
    for (const Contact& peer : network_.connected_peers()) co_await talk_to(peer, deadline);
  }

  Task<> talk_to(Contact peer, Time deadline) {
    const Bytes for_state = encode(TrainQuestion(OffersQuestion{}));
    const Bytes for_plan = encode(TrainQuestion(PlanQuestion{}));
    for (const Protocol protocol : protocols) {
      network_.tell(peer.id, protocol, to_bytes("weights"), Priority::control);
      [[maybe_unused]] const auto answer =
          co_await network_.ask(peer, protocol, for_state, deadline);
    }
    [[maybe_unused]] const auto plan =
        co_await network_.ask(peer, Protocol::train, for_plan, deadline);
  }

  Task<Bytes> answer(Contact /*from*/, Bytes question) override {
    ++(question == encode(TrainQuestion(PlanQuestion{})) ? plan_questions : heard);
    co_return Bytes();
  }
  void hear(const PeerId& /*from*/, Bytes /*message*/) override { ++heard; }
  void disconnected(const PeerId& /*peer*/, LinkEnd /*end*/) override {}

  Network network_;
  TaskGroup tasks_;
};

TEST(Orders, AHelpersInviteCarriesThePlanButNothingOfTheModel) {
  for (const GrantRole role : {GrantRole::member, GrantRole::helper}) {
    sim::World world(1);
    SimulatedOwner owner;
    sim::Host& first = world.add_host();
    sim::Host& second = world.add_host();
    Membership of_relay = owner.membership_for({"relay", role});
    of_relay.observer = of_relay.helper = true;
    const auto& trainer =
        first.start<Eavesdropper>(first, owner.membership_for({"alice"}), std::nullopt);
    const auto& relay = second.start<Eavesdropper>(second, of_relay, first.address());
    world.run_until(Time{} + 20s);
    for (const Eavesdropper* one : {&trainer, &relay}) {
      EXPECT_EQ(one->heard, role == GrantRole::helper ? 0 : 2 * Eavesdropper::protocols.size());
      EXPECT_EQ(one->plan_questions, 1U);
    }
  }
}

// After the greeting it finds the frames of two seconds at once, as one read of a socket may.
class BatchingLink final : public sim::WrappedLink {
 public:
  BatchingLink(std::unique_ptr<Link> real, Loop& loop)
      : WrappedLink(std::move(real)), loop_(loop), reads_at_(loop.now() + 2s) {}

  Task<std::optional<Bytes>> receive() override {
    if (std::exchange(is_greeted_, true)) co_await loop_.sleep_until(reads_at_);
    auto frame = co_await WrappedLink::receive();
    co_return frame;
  }

 private:
  Loop& loop_;
  Time reads_at_;
  bool is_greeted_ = false;
};

class BatchingMember : public Member {
 public:
  BatchingMember(sim::Host& host, Membership membership, Address other)
      : Member(host, std::move(membership)), dial_(host.loop()) {
    dial_.spawn(dial(&host.transport(), std::move(other)));
  }

 private:
  Task<> dial(Transport* transport, Address other) {
    const Time deadline = network.loop().now() + 1s;
    auto link = co_await transport->dial(other, std::nullopt, deadline);
    if (link) network.adopt(std::make_unique<BatchingLink>(std::move(*link), network.loop()));
  }

  TaskGroup dial_;
};

TEST(Orders, NothingThatFollowsAForgedOrderIsHeard) {
  SimulatedOwner owner;
  sim::World world(1);
  sim::Host& first = world.add_host();
  sim::Host& second = world.add_host();
  auto& bob = second.start<Member>(second, owner.membership_for({"bob"}));
  const auto& alice =
      first.start<BatchingMember>(first, owner.membership_for({"alice"}), second.address());
  world.run_until(Time{} + 1s);
  bob.network.tell(first.id(), Protocol::match, to_bytes("before"), Priority::control);
  bob.network.tell(first.id(), Protocol::orders, to_bytes("forged"), Priority::control);
  bob.network.tell(first.id(), Protocol::match, to_bytes("after"), Priority::control);
  world.run_until(Time{} + 3s);
  EXPECT_EQ(alice.heard, std::vector<std::string>{"before"});
}

TEST(Orders, ARemovedMemberCannotUseAHelper) {
  SimulatedOwner owner;
  std::array<Bytes, 3> disks;
  sim::World world(1);
  sim::Host& cloud = world.add_host();
  const Membership relay = owner.membership_for({"relay", GrantRole::helper});
  auto& helper = cloud.start<HelperPeer>(cloud.loop(), cloud.transport(), cloud.credentials(),
                                         HelperPeer::Options{.run = relay.run,
                                                             .secret = relay.secret,
                                                             .entrances = {cloud.address()},
                                                             .ownership = relay.ownership});
  const auto start = [&](const std::string& name, Bytes& disk) -> OrderedPeer& {
    sim::Host& home = world.add_host({.outbound_only = true});
    Membership own = owner.membership_for({name});
    own.outbound_only = true;
    return home.start<OrderedPeer>(home, std::vector{cloud.address()}, own, disk);
  };
  OrderedPeer& alice = start("alice", disks[0]);
  OrderedPeer& bob = start("bob", disks[1]);
  world.run_until(Time{} + 30s);
  ASSERT_TRUE(alice.network().is_relayed(bob.network().id()));

  owner.orders.removals = {{"bob", 1}};
  alice.give(owner.sign_next());
  world.run_until(Time{} + 31s);
  OrderedPeer& bob_again = start("bob", disks[2]);
  world.run_until(Time{} + 60s);
  EXPECT_EQ(helper.status().trainers, 1U);
  for (OrderedPeer* removed : {&bob, &bob_again}) {
    EXPECT_FALSE(removed->network().connected_to_anybody());
    EXPECT_TRUE(removed->authority().dismissal(true));
  }
}

}  // namespace
}  // namespace moshpit
