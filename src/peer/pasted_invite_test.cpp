#include "peer/pasted_invite.hpp"

#include <gtest/gtest.h>

#include "moshpit/invite.hpp"

namespace moshpit {
namespace {

std::string invite_with_secret(std::byte byte) {
  return Invite{{}, std::vector(Invite::secret_size, byte), {"192.0.2.7:4000"}}.text();
}

TEST(PastedInvite, IsFoundInWhateverSurroundsOrWrapsIt) {
  const std::string invite = invite_with_secret(std::byte{1});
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

TEST(PastedInvite, IsRefusedIfDamagedOrAmbiguous) {
  const std::string invite = invite_with_secret(std::byte{1});
  for (std::size_t size = 0; size < invite.size(); ++size) {
    EXPECT_FALSE(Invite::parse(invite.substr(0, size) + "\n").ok()) << size;
  }
  EXPECT_FALSE(Invite::parse(invite + "more").ok());
  const auto two = Invite::parse(invite + "\n" + invite_with_secret(std::byte{2}));
  EXPECT_NE(two.error().message().find("several runs"), std::string::npos);
}

}  // namespace
}  // namespace moshpit
