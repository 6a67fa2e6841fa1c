#include "moshpit/meeting.hpp"

#include <gtest/gtest.h>

#include "peer/plan_terms.hpp"
#include "wire/meeting_messages.hpp"

namespace moshpit {
namespace {

TEST(PremadeInvite, SurvivesItsTextAndHasAFreshSecret) {
  const std::vector<std::string> points{"node1:4000", "[::1]:4001"};
  const Invite invite = *new_invite(points);
  EXPECT_TRUE(invite.text().starts_with("moshpit2:"));
  const Invite read = *Invite::parse(invite.text());
  EXPECT_TRUE(is_premade(read));
  EXPECT_EQ(read.secret, invite.secret);
  EXPECT_EQ(read.addresses, points);
  EXPECT_NE(new_invite(points)->run, invite.run);
  EXPECT_FALSE(Invite::parse(invite.text().substr(0, 40)));

  const Invite plain{RunId(), invite.secret, points};
  EXPECT_TRUE(plain.text().starts_with("moshpit1:"));
  EXPECT_FALSE(is_premade(*Invite::parse(plain.text())));
}

TEST(PremadeInvite, NeedsOneToFiveAddressesThatCanBeDialled) {
  EXPECT_FALSE(new_invite({}));
  EXPECT_FALSE(new_invite({"a:1", "b:1", "c:1", "d:1", "e:1", "f:1"}));
  for (const char* wrong : {"node1:0", "0.0.0.0:4000", "[::]:4000"}) {
    EXPECT_FALSE(new_invite({wrong})) << wrong;
  }
}

TEST(PremadeInvite, ReadsAddressesAsTheyAreTyped) {
  const std::vector<std::string> expected{"node1:4000", "10.0.0.10:4000"};
  EXPECT_EQ(new_invite({"tcp://node1:4000", "10.0.0.010:4000\r", " node1:4000"})->addresses,
            expected);
  EXPECT_NE(new_invite({"node2"}).error().message().find("node2:4000"), std::string::npos);
  EXPECT_NE(new_invite({"4000"}).error().message().find("has no host"), std::string::npos);
}

TEST(PlanTerms, NameWhatDiffersExceptForWhatIsUpToEachMachine) {
  RunPlan run;
  run.largest_group = 16;
  run.settings = "rate = 0.1\nbatch = 8\n";
  RunPlan own = run;
  own.members_to_begin = 3;
  own.grid = *Grid::parse("3x3");
  own.settings = "rate = 0.1\nbatch = 4\n";
  EXPECT_EQ(plan_difference(run, own, {"batch"}), "");
  EXPECT_EQ(plan_digest(run, {"batch"}), plan_digest(own, {"batch"}));
  own.period = 4;
  own.settings += "augment\n";
  EXPECT_EQ(plan_difference(run, own, {}),
            "augment is unset and not set, batch is 8 and not 4, period is 16 and not 4");
  EXPECT_NE(plan_digest(run, {"batch"}), plan_digest(own, {"batch"}));
}

TEST(PlanToResume, MayBeLongerButNotAnother) {
  RunPlan saved;
  saved.steps = 10;
  saved.layout = "of the first peer";
  RunPlan own;
  own.steps = 20;
  EXPECT_EQ(plan_to_resume(saved, own)->steps, 20u);
  EXPECT_EQ(plan_to_resume(saved, own)->layout, saved.layout);
  own.layout = "of this peer";
  own.elements = 5;
  EXPECT_EQ(plan_to_resume(saved, own).error().message(),
            "The checkpoint has another plan than this peer: the state has 0 values and not 5.");
}

TEST(MeetingMessages, AreReadBackAndWrongOnesAreRefused) {
  CheckIn said{VisitorRole::candidate, 4, 9, 7, 2};
  EXPECT_EQ(decode_check_in(encode(said)), said);
  said.meeting_point = Invite::most_addresses;
  EXPECT_FALSE(decode_check_in(encode(said)));
  EXPECT_FALSE(decode_check_in({}));

  CheckInAnswer answer;
  EXPECT_EQ(decode_check_in_answer(encode(answer)), answer);
  EXPECT_FALSE(decode_check_in_answer({}));
  answer.members.resize(named_members_limit, Contact{PeerId(), {{"host", 1}}});
  EXPECT_EQ(decode_check_in_answer(encode(answer)), answer);
  answer.members.emplace_back();
  EXPECT_FALSE(decode_check_in_answer(encode(answer)));
}

}  // namespace
}  // namespace moshpit
