#include "net/authority.hpp"

#include <gtest/gtest.h>

#include "net/identity.hpp"

namespace moshpit {
namespace {

class AuthorityTest : public ::testing::Test {
 protected:
  Authority authority_with(Grant grant, const Identity& signer) {
    auto keys = std::make_shared<const Identity>(Identity::ephemeral());
    grant.key = keys->public_key();
    const auto sign = [keys](ByteView statement) { return keys->sign(statement); };
    return Authority({owner.public_key(), signed_by(signer, grant), sign, [this] { return now; }},
                     stranger);
  }

  static Hello hello_of(const Authority& sender, std::string_view link = "link") {
    Hello hello;
    hello.badge = sender.badge(as_bytes(link), Role::dialler, hello.sender.id);
    return hello;
  }

  bool admits(const Hello& hello) const {
    return alice.grant_of(hello, as_bytes("link"), Role::dialler).has_value();
  }

  Identity owner = Identity::ephemeral();
  Identity stranger = Identity::ephemeral();
  std::uint64_t now = 1000;
  Authority alice = authority_with({"alice"}, owner);
};

TEST_F(AuthorityTest, ForgedReplayedAndMalformedOrdersChangeNothing) {
  const Bytes first = signed_by(owner, Orders{1, RunCommand::stop});
  const Bytes second = signed_by(owner, Orders{2, RunCommand::pause, {{"bob", 2}}});
  ASSERT_EQ(alice.hear(second), OrderNews::adopted);
  EXPECT_EQ(alice.hear(second), OrderNews::known);
  EXPECT_EQ(alice.hear(first), OrderNews::outdated);
  EXPECT_EQ(alice.hear(signed_by(stranger, Orders{3})), OrderNews::forged);
  EXPECT_EQ(alice.hear(signed_by(owner, Grant{"bob", GrantRole::member, owner.public_key()})),
            OrderNews::forged);
  const Bytes third = signed_by(owner, Orders{3, RunCommand::train, {{"alice", 3}}});
  for (std::size_t i = 0; i < third.size(); ++i) {
    Bytes changed = third;
    changed[i] ^= std::byte{1};
    EXPECT_EQ(alice.hear(changed), OrderNews::forged) << i;
    EXPECT_NE(alice.hear(ByteView(third).first(i)), OrderNews::adopted) << i;
  }
  EXPECT_EQ(alice.signed_orders(), second);
  EXPECT_EQ(alice.orders().command, RunCommand::pause);
}

TEST_F(AuthorityTest, TwoOrdersWithOneNumberHaveOneWinner) {
  const Bytes one = signed_by(owner, Orders{1, RunCommand::pause});
  const Bytes other = signed_by(owner, Orders{1, RunCommand::stop});
  Authority bob = authority_with({"bob"}, owner);
  for (const Bytes& orders : {one, other}) alice.hear(orders);
  for (const Bytes& orders : {other, one}) bob.hear(orders);
  EXPECT_EQ(alice.signed_orders(), bob.signed_orders());
}

TEST_F(AuthorityTest, OrdersFromAnOldCopyOfTheKeyUndoNoRemoval) {
  ASSERT_EQ(alice.hear(signed_by(owner, Orders{2, RunCommand::train, {{"bob", 2}}})),
            OrderNews::adopted);
  EXPECT_EQ(alice.hear(signed_by(owner, Orders{5, RunCommand::pause})), OrderNews::conflicting);
  EXPECT_EQ(alice.hear(signed_by(owner, Orders{1, RunCommand::train, {{"eve", 1}}})),
            OrderNews::conflicting);
  EXPECT_EQ(alice.objection_to({"bob"}), RefusalReason::removed);
  Orders both = merged(alice.orders(), alice.rival().value());
  ++both.number;
  ASSERT_EQ(alice.hear(signed_by(owner, both)), OrderNews::adopted);
  EXPECT_EQ(alice.orders().command, RunCommand::pause);
  for (const char* name : {"bob", "eve"}) EXPECT_TRUE(alice.objection_to({name})) << name;
}

TEST_F(AuthorityTest, NorARollbackOrAPlan) {
  const Bytes stale = signed_by(owner, Orders{5});
  EXPECT_FALSE(supersedes(stale, signed_by(owner, Orders{.number = 2, .rollback = {2}})));
  EXPECT_FALSE(supersedes(stale, signed_by(owner, Orders{.number = 2, .plan = {2}})));
  EXPECT_TRUE(supersedes(stale, signed_by(owner, Orders{2})));
}

TEST_F(AuthorityTest, AGrantAdmitsOnlyItsHolderInItsRole) {
  const Authority bob = authority_with({"bob"}, owner);
  EXPECT_TRUE(admits(hello_of(bob)));
  EXPECT_FALSE(admits(Hello()));
  EXPECT_FALSE(admits(hello_of(bob, "another link")));
  EXPECT_FALSE(admits(hello_of(authority_with({"bob"}, stranger))));
  Hello borrowed = hello_of(authority_with({"eve"}, owner));
  borrowed.badge.grant = hello_of(bob).badge.grant;
  EXPECT_FALSE(admits(borrowed));
  Hello of_helper = hello_of(authority_with({"relay", GrantRole::helper}, owner));
  EXPECT_FALSE(admits(of_helper));
  of_helper.observer = of_helper.helper = true;
  EXPECT_TRUE(admits(of_helper));
}

TEST_F(AuthorityTest, ARemovalVoidsEarlierGrantsOfThatNameAndTimeVoidsOthers) {
  alice.hear(signed_by(owner, Orders{4, RunCommand::train, {{"alice", 4}}}));
  EXPECT_EQ(alice.dismissal(true).value().cause(), ErrorCause::dismissed);
  EXPECT_EQ(alice.objection_to({.name = "alice", .after_order = 3}), RefusalReason::removed);
  EXPECT_FALSE(alice.objection_to({.name = "alice", .after_order = 4}));
  EXPECT_FALSE(alice.objection_to({.name = "bob", .expires = 1001}));
  now = 1001;
  EXPECT_EQ(alice.objection_to({.name = "bob", .expires = 1001}), RefusalReason::expired);
}

TEST_F(AuthorityTest, TheLongestOrdersFitIntoAHello) {
  Orders orders{~std::uint64_t{0}};
  orders.removals.assign(Orders::most_removals, {std::string(64, 'n'), orders.number});
  ASSERT_EQ(alice.hear(signed_by(owner, orders)), OrderNews::adopted);
  EXPECT_LT(encode(hello_of(alice)).size(), std::size_t{60} << 10);
}

}  // namespace
}  // namespace moshpit
