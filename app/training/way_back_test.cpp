#include "app/training/way_back.hpp"

#include <filesystem>
#include <fstream>
#include <gtest/gtest.h>

#include "app/commands/join.hpp"

namespace moshpit {
namespace {

namespace fs = std::filesystem;

Invite invite_of(int run, std::vector<std::string> addresses) {
  Invite invite;
  invite.run.bytes.fill(static_cast<std::byte>(run));
  invite.secret.resize(Invite::secret_size);
  invite.addresses = std::move(addresses);
  return invite;
}

TEST(WayBack, LeadsToThoseWhoWereThereLastInTheSameRun) {
  const std::string identity = testing::TempDir() + "way_back_test.key";
  const Invite first = invite_of(1, {"10.0.0.1:4000"});
  EXPECT_FALSE(last_invite(identity));
  EXPECT_EQ(with_way_back(first, identity).addresses, first.addresses);
  ASSERT_TRUE(note_way_back(invite_of(1, {"10.0.0.1:4000", "10.0.0.2:4000"}), identity, "run"));
  const std::vector<std::string> both{"10.0.0.1:4000", "10.0.0.2:4000"};
  EXPECT_EQ(with_way_back(first, identity).addresses, both);
  EXPECT_EQ(last_invite(identity)->addresses, both);
  EXPECT_TRUE(last_invite_of("run", identity));
  EXPECT_FALSE(last_invite_of("run\nrate=0.2", identity));
  const std::string text = last_invite(identity)->text();
  std::ofstream(identity + ".peers") << text << "\n";
  EXPECT_EQ(last_invite(identity)->addresses, both);
  EXPECT_FALSE(last_invite_of("run", identity));
  ASSERT_TRUE(note_way_back(*last_invite(identity), identity, "run"));
  const Invite elsewhere = invite_of(2, {"10.0.0.9:4000"});
  EXPECT_EQ(with_way_back(elsewhere, identity).addresses, elsewhere.addresses);
  EXPECT_EQ(with_way_back(first, "").addresses, first.addresses);
  EXPECT_EQ(fs::status(identity + ".peers").permissions(), fs::perms(0600)) << "there is a secret";
  fs::remove(identity + ".peers");
}

// An invite's text names five, and all of them may be gone.
TEST(WayBack, LeadsToMoreThanAnInviteNames) {
  const std::string identity = testing::TempDir() + "way_back_to_many_test.key";
  std::vector<std::string> addresses;
  for (int i = 1; i <= 20; ++i) addresses.push_back("10.0.0." + std::to_string(i) + ":4000");
  const Invite all = invite_of(1, addresses);
  ASSERT_TRUE(note_way_back(all, identity, "run"));
  EXPECT_EQ(last_invite_of("run", identity)->addresses, addresses);
  EXPECT_EQ(with_way_back(invite_of(1, {"10.0.0.1:4000"}), identity).addresses, addresses);
  EXPECT_TRUE(was_in(all.run, identity));
  EXPECT_FALSE(was_in(invite_of(2, {}).run, identity));
  fs::remove(identity + ".peers");
}

// Its network may have been away.
TEST(WayBack, ToARunThatCannotBeReachedIsKept) {
  const std::string identity = testing::TempDir() + "way_back_to_the_unreachable_test.key";
  ASSERT_TRUE(note_way_back(invite_of(1, {"10.0.0.1:4000"}), identity, "run"));
  EXPECT_FALSE(still_goes_on(Error(ErrorCode::unreachable, "Nobody answers."), identity).value());
  EXPECT_TRUE(last_invite_of("run", identity));
  RunPlan plan;
  plan.steps = 8;
  EXPECT_TRUE(still_goes_on(SeenRun{plan, 7}, identity).value());
  EXPECT_FALSE(still_goes_on(Error(ErrorCode::io, "No port is free."), identity).ok());
  EXPECT_TRUE(last_invite_of("run", identity));
  EXPECT_FALSE(still_goes_on(SeenRun{plan, 8}, identity).value());
  EXPECT_FALSE(last_invite_of("run", identity));
}

// Whoever starts the same training again does not wait for those of the last one.
TEST(WayBack, OfARunThatIsOverIsForgotten) {
  const std::string identity = testing::TempDir() + "way_back_of_the_past_test.key";
  ASSERT_TRUE(note_way_back(invite_of(1, {"10.0.0.1:4000"}), identity, "run"));
  RunPlan plan;
  plan.elements = 1;
  const Peer peer = Peer::start_run(plan, {}).value();
  const Output output(false);
  WayBack way_back(peer, identity, "run", output);
  way_back.forget();
  EXPECT_FALSE(fs::exists(identity + ".peers"));
}

TEST(WayBack, SaysWhereItCannotBeWritten) {
  EXPECT_FALSE(note_way_back(invite_of(1, {"10.0.0.1:4000"}), "/no/such/folder/key", "run"));
}

}  // namespace
}  // namespace moshpit
