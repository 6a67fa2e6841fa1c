#include "peer/listening.hpp"

#include <gtest/gtest.h>

namespace moshpit {
namespace {

Invite invite_to(std::vector<std::string> addresses) {
  Invite invite;
  invite.addresses = std::move(addresses);
  return invite;
}

std::string listens(PeerOptions options, std::vector<std::string> members = {}) {
  const Invite invite = invite_to(members);
  return where_to_listen(options, members.empty() ? nullptr : &invite);
}

TEST(Listening, AnInviteReachesAsFarAsItsFarthestAddress) {
  EXPECT_EQ(reach_of(invite_to({"127.0.0.1:4000", "[::1]:4000"})), Reach::machine);
  EXPECT_EQ(reach_of(invite_to({"[fd00::1]:1", "127.0.0.1:1"})), Reach::network);
  EXPECT_EQ(reach_of(invite_to({"10.0.0.5:1", "moshpit.example.org:4000"})), Reach::anywhere);
}

TEST(Listening, WhoJoinsOtherMachinesIsReachedFromThere) {
  EXPECT_EQ(listens({}), "127.0.0.1:0") << "nobody was asked to open a run to others";
  EXPECT_EQ(listens({}, {"127.0.0.1:5"}), "127.0.0.1:0");
  EXPECT_EQ(listens({}, {"8.8.8.8:1", "example.org:1"}), "0.0.0.0:0");
  EXPECT_EQ(listens({}, {"8.8.8.8:1", "[2001:db8::1]:1"}), "[::]:0");
  EXPECT_EQ(listens({.observer = true}, {"8.8.8.8:1"}), "127.0.0.1:0");
  EXPECT_EQ(listens({.listen = "127.0.0.1:5"}, {"8.8.8.8:1"}), "127.0.0.1:5");
}

// Elsewhere nobody would answer those who were told to come there.
TEST(Listening, ThatIsWhereItSaysThatItIsReached) {
  EXPECT_EQ(listens({.advertise = "example.org:4000"}), "0.0.0.0:4000");
  EXPECT_EQ(listens({.advertise = "[2001:db8::7]:4000"}), "[::]:4000");
  EXPECT_EQ(listens({.advertise = "example.org:4000"}, {"[2001:db8::1]:1"}), "[::]:4000");
  EXPECT_EQ(listens({.listen = "127.0.0.1:5", .advertise = "example.org:4000"}), "127.0.0.1:5");
}

TEST(Listening, CompletesWhatWasLeftOut) {
  EXPECT_EQ(listens({.listen = "4000"}), "0.0.0.0:4000");
  EXPECT_EQ(listens({.listen = ":4000", .advertise = "[2001:db8::7]"}), "[::]:4000");
  EXPECT_EQ(listens({.listen = "127.0.0.1"}), "127.0.0.1:0");
  EXPECT_EQ(listens({.listen = "10.0.0.5", .advertise = "example.org:4000"}), "10.0.0.5:4000");
}

TEST(Listening, AHostWithoutAPortTakesThatOfAMeetingPoint) {
  const Invite invite = invite_to({"127.0.0.1:4000"});
  EXPECT_EQ(meeting_ports({}, invite).at(0).listen, "127.0.0.1:4000");
  EXPECT_EQ(meeting_ports({.listen = "::"}, invite).at(0).listen, "[::]:4000");
  EXPECT_EQ(meeting_ports({.advertise = "example.org"}, invite).at(0).listen, "0.0.0.0:4000");
  EXPECT_TRUE(meeting_ports({.listen = "5000"}, invite).empty());
  EXPECT_TRUE(meeting_ports({.advertise = "example.org:5000"}, invite).empty());
  EXPECT_TRUE(meeting_ports({.listen = "no address"}, invite).empty());
}

}  // namespace
}  // namespace moshpit
