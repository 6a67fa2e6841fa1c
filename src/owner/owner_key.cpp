#include "owner/owner_key.hpp"

#include <algorithm>
#include <iterator>
#include <sstream>
#include <utility>

#include "base/typed_text.hpp"

namespace moshpit {

std::optional<OwnerKey> parse_owner_key(std::string_view text) {
  std::istringstream lines{std::string(trimmed(text))};
  std::string mark;
  std::string key;
  std::getline(lines, mark);
  lines >> key;
  const auto secret = RunId::parse(key);
  auto invite = Invite::parse(std::string(std::istreambuf_iterator<char>(lines), {}));
  if (trimmed(mark) != owner_mark || !secret || !invite || !invite->personal) return std::nullopt;
  return OwnerKey{to_bytes(secret->bytes), *std::move(invite)};
}

std::string text_of(const OwnerKey& key) {
  RunId secret;
  std::ranges::copy(key.private_key, secret.bytes.begin());
  return std::string(owner_mark) + "\n" + secret.text() + "\n" + key.own_invite.text() + "\n";
}

}  // namespace moshpit
