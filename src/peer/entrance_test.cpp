// How a newcomer gets into a run, and a peer that was away into its own again, in the simulated
// world.
#include "peer/entrance.hpp"

#include <gtest/gtest.h>
#include <utility>

#include "loop/task_group.hpp"
#include "test/support/test_company.hpp"
#include "transfer/catch_up.hpp"

namespace moshpit {
namespace {

using namespace std::chrono_literals;

// It may be the only one that accepts connections: then nobody answers where it looks.
TEST(Entrance, WhoComesBackIsLetInByThoseWhoLookForIt) {
  Company company(10);
  ASSERT_TRUE(company.add(company.application(), {.outbound_only = true}).joined->ok());
  sim::Host& founder = company.world.host(0);
  founder.crash();
  company.world.run_until(company.world.now() + 1min);
  founder.restart();
  Member& back = come_back(company, founder, founder.address());
  ASSERT_TRUE(back.joined && back.joined->ok());
  EXPECT_EQ(back.participant.plan(), plan_of(10));
}

// After a power cut it is there before its network.
TEST(Entrance, WhoComesBackWaitsForItsNetwork) {
  Company company(10);
  sim::Host& founder = company.world.host(0);
  sim::Host& host = company.world.add_host();
  company.world.cut(founder, host);
  company.world.at(company.world.now() + 30s, [&] { company.world.heal(); });
  Member& back = come_back(company, host, founder.address());
  EXPECT_TRUE(back.joined && back.joined->ok());
}

TEST(Entrance, WhoComesBackToNobodyIsToldSo) {
  Company company(10);
  sim::Host& founder = company.world.host(0);
  founder.crash();
  founder.restart();
  Member& back = come_back(company, founder, founder.address());
  ASSERT_TRUE(back.joined && !back.joined->ok());
  EXPECT_EQ(back.joined->error().code(), ErrorCode::unreachable);
}

void take_part_in_another_run(sim::Host& host) {
  Membership other = membership();
  other.run = RunId{sha256(as_bytes("another run"))};
  host.start<Network>(host.loop(), host.transport(), host.credentials(), other);
}

// All were killed, and the first machine went on from a checkpoint, which is a run of its own.
TEST(Entrance, WhoComesBackToAnotherRunIsToldSoSoon) {
  Company company(10);
  sim::Host& founder = company.world.host(0);
  founder.crash();
  founder.restart();
  take_part_in_another_run(founder);
  const Time began = company.world.now();
  Member& back = come_back(company, company.world.add_host(), founder.address());
  ASSERT_TRUE(back.joined && !back.joined->ok());
  EXPECT_EQ(back.joined->error().code(), ErrorCode::refused);
  EXPECT_LT(company.world.now() - began, 10s);
}

TEST(Entrance, WhoComesBackAndIsRefusedAtOneAddressWaitsForAnother) {
  Company company(10);
  sim::Host& founder = company.world.host(0);
  sim::Host& stranger = company.world.add_host();
  take_part_in_another_run(stranger);
  sim::Host& host = company.world.add_host();
  company.world.cut(founder, host);
  company.world.at(company.world.now() + 5s, [&] { company.world.heal(); });
  Member& back = host.start<Member>(host);
  Application application;
  application.addresses = {stranger.address(), founder.address()};
  application.comes_back = true;
  back.join(application, 90s);
  company.world.run_until([&] { return back.joined.has_value(); }, company.world.now() + 2min);
  ASSERT_TRUE(back.joined);
  EXPECT_TRUE(back.joined->ok()) << back.joined->error().message();
}

// Its port is open, and whoever reads that nobody is there looks for a firewall.
TEST(Entrance, WhoAnswersAndKnowsNoPlanIsSaidToBeThere) {
  Company company(10);
  sim::Host& host = company.world.add_host();
  host.start<Member>(host);  // looks for the run itself
  Application application = company.application();
  application.addresses = {host.address()};
  const Member& newcomer = company.add(application);
  ASSERT_TRUE(newcomer.joined && !newcomer.joined->ok());
  EXPECT_EQ(newcomer.joined->error().message(), only_joins(host.id()).message());
}

Task<> connect(Network& network, Contact to) {
  const Time deadline = network.loop().now() + 10s;
  [[maybe_unused]] const auto linked = co_await network.connect(std::move(to), deadline);
}

TEST(Entrance, WhoIsLetInByAGuestHearsOfThoseWhoAcceptConnections) {
  Company company(10);
  Member& guest = company.add(company.application(), {.outbound_only = true});
  ASSERT_TRUE(guest.joined->ok());
  sim::Host& host = company.world.add_host();
  TaskGroup calls(company.world.host(1).loop());
  calls.spawn(connect(guest.participant.network(), {host.id(), {host.address()}}));
  Member& back = come_back(company, host, host.address());
  ASSERT_TRUE(back.joined && back.joined->ok());
  const auto known = back.participant.directory().known_peers();
  ASSERT_EQ(known.size(), 1u);
  EXPECT_EQ(known.front().id, company.world.host(0).id());
}

// Or a newcomer would pass on what one member made up.
TEST(Entrance, HowFarTheRunIsTwoMembersSay) {
  Company company(10);
  Averager& first = company.first->participant.averager();
  first.learn_clock(5);
  Member& second = company.add();
  ASSERT_TRUE(second.joined->ok());
  EXPECT_EQ(second.participant.averager().newest_step(), 5u) << "there is nobody else to ask";
  ASSERT_TRUE(company.add().joined->ok());
  first.learn_clock(1'000'000);
  Member& last = company.add();
  ASSERT_TRUE(last.joined->ok());
  EXPECT_EQ(last.participant.averager().newest_step(), 5u);
}

TEST(Entrance, AnotherPlanThanThatOfTheInviteIsNotTaken) {
  Company company(10);
  RunPlan made_up = plan_of(10);
  made_up.steps = 1;
  sim::Host& host = company.world.add_host();
  host.start<Member>(host).participant.found(made_up, std::nullopt);
  const Bytes secret = membership().secret;
  Application application = company.application();
  application.invite = Invite{name_of_run(plan_of(10), secret), secret, {}};
  application.addresses = {host.address()};
  const Member& misled = company.add(application);
  ASSERT_TRUE(misled.joined && !misled.joined->ok());
  EXPECT_EQ(misled.joined->error().code(), ErrorCode::refused);
  application.addresses.push_back(company.world.host(0).address());
  Member& newcomer = company.add(application);
  ASSERT_TRUE(newcomer.joined && newcomer.joined->ok());
  EXPECT_EQ(newcomer.participant.plan(), plan_of(10));
}

}  // namespace
}  // namespace moshpit
