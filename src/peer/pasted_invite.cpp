#include "peer/pasted_invite.hpp"

#include <utility>

#include "base/typed_text.hpp"

namespace moshpit {
namespace {

// A personal invite with five addresses of 255 bytes has up to 2,100 characters.
constexpr std::size_t longest_invite = 2560;

// The characters that an invite can contain, and whether others were dropped before each.
struct InviteLetters {
  std::string text;
  std::vector<bool> follows_gap;
};

InviteLetters invite_letters(std::string_view text) {
  InviteLetters letters;
  bool gap = false;
  for (std::size_t at = 0; at < text.size(); ++at) {
    const char c = text[at];
    const bool is_kept = (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') ||
                         (c >= '0' && c <= '9') || c == '-' || c == '_' || c == ':';
    if (is_kept) {
      letters.text += c;
      letters.follows_gap.push_back(gap);
    }
    gap = !is_kept;
    // JSON and YAML write line ends like this.
    if (text.substr(at, 2) == "\\n" || text.substr(at, 2) == "\\r") ++at;
  }
  return letters;
}

}  // namespace

std::vector<PastedInvite> invites_pasted_in(std::string_view text) {
  constexpr std::string_view name = "moshpit";
  const InviteLetters letters = invite_letters(text);
  const std::string lower = lower_case(letters.text);  // phones capitalise the first letter
  std::vector<PastedInvite> found;
  for (auto at = lower.find(name); at != std::string::npos; at = lower.find(name, at + 1)) {
    const std::size_t colon = lower.find_first_not_of("0123456789", at + name.size());
    if (colon == at + name.size() || colon == std::string::npos || lower[colon] != ':') continue;
    PastedInvite invite{lower.substr(at, colon + 1 - at), {}};
    for (std::size_t i = colon + 1; i < lower.size() && lower[i] != ':'; ++i) {
      if (invite.text.size() >= longest_invite) break;
      if (letters.follows_gap[i]) invite.ends.push_back(invite.text.size());
      invite.text += letters.text[i];
    }
    invite.ends.push_back(invite.text.size());
    found.push_back(std::move(invite));
  }
  return found;
}

}  // namespace moshpit
