// The text of an owner's key file (docs/reference/formats.md). Pure.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "base/bytes.hpp"
#include "moshpit/invite.hpp"

namespace moshpit {

inline constexpr std::string_view owner_mark = "moshpit owner 1";

struct OwnerKey {
  Bytes private_key;
  Invite own_invite;
};

// Nothing unless the text is that of a key file. It does not check that the two parts match.
std::optional<OwnerKey> parse_owner_key(std::string_view text);
std::string text_of(const OwnerKey& key);

}  // namespace moshpit
