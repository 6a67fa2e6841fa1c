#include "peer/examination.hpp"

#include <gtest/gtest.h>

#include "net/handshake.hpp"
#include "peer/helper_peer.hpp"
#include "peer/premade_invite.hpp"
#include "test/support/test_company.hpp"

namespace moshpit {
namespace {

using namespace std::chrono_literals;

class SimulatedDoctor {
 public:
  SimulatedDoctor(sim::Host& host, const Invite& invite)
      : network_(host.loop(), host.transport(), host.credentials(),
                 {.run = invite.run,
                  .secret = invite.secret,
                  .observer = true,
                  .watch_only = invite.watch_only}),
        tasks_(host.loop()) {
    tasks_.spawn(run(invite));
  }

  std::optional<Examination> found;

 private:
  Task<> run(Invite invite) {
    auto examination = co_await examine(network_, invite);
    found = std::move(examination);
  }

  Network network_;
  TaskGroup tasks_;
};

Examination examined(sim::World& world, const Invite& invite,
                     const sim::HostOptions& options = {}) {
  sim::Host& host = world.add_host(options);
  const SimulatedDoctor& doctor = host.start<SimulatedDoctor>(host, invite);
  world.run_until([&doctor] { return doctor.found.has_value(); }, world.now() + 1min);
  return doctor.found.value();
}

RunPlan plan_of_three() {
  RunPlan plan = plan_of(10);
  plan.steps = 0;
  plan.grid = *Grid::parse("3");
  return plan;
}

// Three members that average.
struct ExaminedRun {
  ExaminedRun() : company(plan_of_three()) {
    const std::vector<Member*> members{company.first, &company.add(), &company.add()};
    for (Member* member : members) member->publish(1);
    groups = average_all(company, members);
    company.world.run_until(company.world.now() + 10s);
    groups[0]->groups.clear();
  }

  Invite invite() {
    return {membership().run,
            membership().secret,
            {"nowhere:1", company.world.host(0).address().text()}};
  }

  Company company;
  std::vector<Averaging*> groups;
};

TEST(Examination, MeasuresARunWithoutDisturbingIt) {
  ExaminedRun run;
  sim::World& world = run.company.world;
  const Examination found = examined(world, run.invite(), {.bytes_per_second_up = 1e6});
  EXPECT_TRUE(found.addresses.at(0).failure);
  EXPECT_FALSE(found.addresses.at(1).failure);
  EXPECT_EQ(found.plan, run.company.first->participant.plan());
  EXPECT_EQ(found.trainers, 3u);
  ASSERT_EQ(found.peers.size(), 3u);
  for (const ExaminedPeer& peer : found.peers) {
    EXPECT_TRUE(peer.reached && peer.round_trip);
    EXPECT_NEAR(peer.upload.value_or(0), 1e6, 2e5);
    EXPECT_GT(peer.download.value_or(0), 1e7);
  }
  EXPECT_EQ(std::ranges::count(found.dial_backs, world.host(3).address()), 3);
  EXPECT_EQ(run.company.first->participant.directory().known_peers().size(), 2u);
  world.host(3).vanish();
  world.run_until(world.now() + 10s);
  EXPECT_EQ(std::ranges::min(run.groups[0]->groups), 3u);
}

TEST(Examination, FindsAFirewallAndAMemberOutOfReach) {
  ExaminedRun run;
  sim::World& world = run.company.world;
  sim::Host& host = world.add_host({.outbound_only = true, .unaware = true});
  world.cut(host, world.host(2));
  const SimulatedDoctor& doctor = host.start<SimulatedDoctor>(host, run.invite());
  world.run_until(world.now() + 1min);
  const Examination found = doctor.found.value();
  EXPECT_EQ(found.dial_backs, std::vector<std::optional<Address>>(2));
  ASSERT_EQ(found.peers.size(), 3u);
  for (const ExaminedPeer& peer : found.peers) {
    EXPECT_EQ(peer.reached, peer.contact.id != world.host(2).id());
  }
}

TEST(Examination, WorksWithAWatchOnlyInvite) {
  ExaminedRun run;
  const Examination found = examined(run.company.world, watch_only_invite(run.invite()));
  EXPECT_TRUE(found.plan);
  EXPECT_EQ(std::ranges::count(found.peers, true, &ExaminedPeer::reached), 3);
  EXPECT_TRUE(found.dial_backs.empty());
}

TEST(Examination, AHelperAnswersBeforeThereIsARun) {
  sim::World world(1);
  sim::Host& cloud = world.add_host();
  const Bytes secret = membership().secret;
  const Invite invite{premade_run_id(secret), secret, {cloud.address().text()}};
  const HelperPeer::Options options{invite.run, secret, {cloud.address()}};
  cloud.start<HelperPeer>(cloud.loop(), cloud.transport(), cloud.credentials(), options);
  world.run_until(world.now() + 1s);
  const Examination found = examined(world, invite);
  EXPECT_FALSE(found.plan);
  ASSERT_EQ(found.peers.size(), 1u);
  EXPECT_EQ(found.peers[0].kind, PeerKind::helper);
  EXPECT_TRUE(found.peers[0].download);
  EXPECT_EQ(found.dial_backs.size(), 1u);
}

}  // namespace
}  // namespace moshpit
