// What a link that proves only the watch secret can do at a member.
#include <gtest/gtest.h>

#include "net/handshake.hpp"
#include "test/support/network_test_swarm.hpp"

namespace moshpit {
namespace {

using namespace std::chrono_literals;

// The watcher claims to be an ordinary member in everything but its proof.
struct WatchedMember {
  WatchedMember()
      : world(1), member(add(test_membership())), watcher(add(as_watcher(test_membership()))) {}

  Member& add(const Membership& membership) {
    sim::Host& host = world.add_host();
    return host.start<Member>(host, membership);
  }
  void pass(Duration duration) { world.run_until(world.now() + duration); }

  sim::World world;
  Member& member;
  Member& watcher;
};

TEST(Watcher, ReachesNoServiceThatDoesNotAllowItAndCountsNowhere) {
  WatchedMember run;
  const int question = run.watcher.ask(run.member.contact(), "echo", 1s);
  run.pass(1s);
  EXPECT_EQ(run.watcher.answer_to(question), "");
  ASSERT_TRUE(run.watcher.network.tell(run.member.network.id(), Protocol::match, to_bytes("hi"),
                                       Priority::control));
  run.pass(1min);
  EXPECT_TRUE(run.watcher.network.connected(run.member.network.id()));
  EXPECT_TRUE(run.member.asked_by.empty());
  EXPECT_TRUE(run.member.heard.empty());
  EXPECT_FALSE(run.member.network.connected_to_anybody());
  EXPECT_FALSE(run.member.network.round_trip(run.watcher.network.id()));

  run.watcher.leave(1s);
  run.pass(5s);
  EXPECT_EQ(run.watcher.left, true);
  EXPECT_TRUE(run.member.lost.empty());
}

TEST(Watcher, IsNoMemberToWhoeverDialsIt) {
  WatchedMember run;
  run.member.connect_to(run.watcher.contact().addresses.front());
  run.pass(2s);
  ASSERT_TRUE(run.member.learnt);
  EXPECT_FALSE(*run.member.learnt);
  EXPECT_FALSE(run.member.network.connected_to_anybody());
}

// An honest watcher refuses a dial itself. Another program would answer it.
TEST(Watcher, ItsProofCountsOnlyFromADiallerThatDeclaresIt) {
  const Membership member = test_membership();
  const Bytes binding = to_bytes("binding");
  const auto verdict = [&](Role role, bool declared) {
    Hello hello;
    hello.run = member.run;
    hello.watch_only = declared;
    hello.proof = prove_membership(as_watcher(member), binding, role, hello.sender.id);
    return judge(hello, member, binding, role, hello.sender.id);
  };
  EXPECT_EQ(verdict(Role::dialler, true), std::nullopt);
  EXPECT_EQ(verdict(Role::dialler, false), RefusalReason::not_a_member);
  EXPECT_EQ(verdict(Role::acceptor, true), RefusalReason::not_a_member);
  EXPECT_EQ(verdict(Role::acceptor, false), RefusalReason::not_a_member);
}

TEST(Watcher, OfAnotherRunIsRefused) {
  WatchedMember run;
  Member& stranger = run.add(as_watcher(test_membership("another secret")));
  stranger.connect(run.member.contact());
  run.pass(2s);
  ASSERT_TRUE(stranger.connected && !*stranger.connected);
  EXPECT_EQ(stranger.connected->error().code(), ErrorCode::refused);
}

TEST(Watcher, ManyOfThemDisplaceOnlyEachOther) {
  WatchedMember run;
  Member& other = run.add(test_membership());
  other.connect(run.member.contact());
  std::vector<Member*> watchers;
  for (int i = 0; i < 40; ++i) {
    watchers.push_back(&run.add(as_watcher(test_membership())));
    watchers.back()->connect(run.member.contact());
    run.pass(100ms);
  }
  const auto is_linked = [](const Member* one) { return one->network.connected_to_anybody(); };
  EXPECT_EQ(std::ranges::count_if(watchers, is_linked), 32);
  EXPECT_TRUE(is_linked(watchers.back()));
  EXPECT_TRUE(other.lost.empty());

  run.member.leave(1s);
  run.pass(2s);
  EXPECT_EQ(run.member.left, true);
}

}  // namespace
}  // namespace moshpit
