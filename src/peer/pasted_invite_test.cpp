#include "peer/pasted_invite.hpp"

#include <algorithm>
#include <gtest/gtest.h>

#include "moshpit/invite.hpp"
#include "moshpit/meeting.hpp"
#include "net/authority.hpp"
#include "net/identity.hpp"
#include "owner/personal_invite.hpp"
#include "peer/premade_invite.hpp"

namespace moshpit {
namespace {

std::string invite_with_secret(std::byte byte) {
  return Invite{{}, std::vector(Invite::secret_size, byte), {"192.0.2.7:4000"}}.text();
}

// `holder` 0 has no personal part.
Invite extended_invite(std::byte holder) {
  Invite invite = new_invite({"192.0.2.7:4000"}).value();
  std::ranges::fill(invite.secret, std::byte{1});
  invite.run = premade_run_id(invite.secret);
  invite.default_mode = TrainingMode::automatic;
  if (holder == std::byte{0}) return invite;
  const Identity owner = Identity::from_secret(Bytes(Identity::secret_size));
  const Bytes key(Identity::secret_size, holder);
  const Grant grant{"alice", GrantRole::member, Identity::from_secret(key).public_key()};
  invite.personal = {owner.public_key(), key, signed_by(owner, grant)};
  invite.run = owned_run_id(owner.public_key());
  return invite;
}

class PastedInvites : public ::testing::TestWithParam<int> {
 protected:
  std::string invite = GetParam() < 0 ? invite_with_secret(std::byte{1})
                                      : extended_invite(static_cast<std::byte>(GetParam())).text();
};

INSTANTIATE_TEST_SUITE_P(OfEachFormat, PastedInvites, ::testing::Values(-1, 0, 1));

TEST_P(PastedInvites, AreFoundInWhateverSurroundsOrWrapsThem) {
  std::vector<std::string> forms{"\ufeff" + invite + "\r\n",
                                 "\u201c" + invite + "\u201d.",
                                 "`" + invite + "`",
                                 "M" + invite.substr(1),
                                 "export MOSHPIT_INVITE='" + invite + "'",
                                 "Others join with:\n  moshpit join " + invite + " --data DIR",
                                 invite + "\n" + invite};
  for (std::size_t at = 1; at < invite.size(); ++at) {
    for (const char* gap : {"\r\n  ", " \\\n", "\n> ", "\\n", "\u200b"}) {
      forms.push_back(invite.substr(0, at) + gap + invite.substr(at));
    }
  }
  for (const std::string& form : forms) {
    const auto parsed = Invite::parse(form);
    ASSERT_TRUE(parsed.ok()) << form;
    EXPECT_EQ(parsed->text(), invite);
  }
}

TEST_P(PastedInvites, AreRefusedIfDamagedOrAmbiguous) {
  for (std::size_t size = 0; size < invite.size(); ++size) {
    EXPECT_FALSE(Invite::parse(invite.substr(0, size) + "\n").ok()) << size;
  }
  EXPECT_FALSE(Invite::parse(invite + "more").ok());
  const auto two = Invite::parse(invite + "\n" + invite_with_secret(std::byte{2}));
  EXPECT_NE(two.error().message().find("several runs"), std::string::npos);
}

TEST(PersonalInvite, KeepsItsPartsAndGivesNoneToAWatcher) {
  Invite invite = extended_invite(std::byte{1});
  invite.addresses.assign(Invite::most_addresses, std::string(249, 'h') + ":65535");
  const Invite read = Invite::parse(invite.text()).value();
  EXPECT_EQ(read.personal, invite.personal);
  EXPECT_EQ(read.run, invite.run);
  const Invite watcher = Invite::parse(watch_only_invite(read).text()).value();
  EXPECT_TRUE(is_premade(watcher) && watcher.run == invite.run && !watcher.personal);
  const auto two = Invite::parse(invite.text() + " " + extended_invite(std::byte{2}).text());
  EXPECT_NE(two.error().message().find("several members"), std::string::npos);
}

TEST(PersonalInvite, IsRefusedIfItsGrantWasChanged) {
  Invite invite = extended_invite(std::byte{1});
  const OrderStore store(invite.run, "");
  ASSERT_TRUE(membership_from(invite, store, "").ok());
  invite.personal->grant[2] ^= std::byte{2};  // "clice"
  const auto forged = membership_from(Invite::parse(invite.text()).value(), store, "");
  EXPECT_NE(forged.error().message().find("changed after"), std::string::npos);
}

}  // namespace
}  // namespace moshpit
