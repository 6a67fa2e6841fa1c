// Invite: the string that lets a peer join a run. It carries the run's id, the run's secret and up
// to five addresses. Whoever holds it can join: treat it as a password.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "moshpit/ids.hpp"
#include "moshpit/result.hpp"
#include "moshpit/run_plan.hpp"

namespace moshpit {

// The part of an invite that a run's owner has made for one person or helper (owner.hpp). Opaque.
struct PersonalPart {
  std::vector<std::byte> owner_key;
  std::vector<std::byte> private_key;
  std::vector<std::byte> grant;

  bool operator==(const PersonalPart&) const = default;
};

struct Invite {
  static constexpr std::size_t secret_size = 16;  // bytes: 128 bits cannot be guessed
  static constexpr std::size_t most_addresses = 5;

  RunId run;
  std::vector<std::byte> secret;
  std::vector<std::string> addresses;  // "HOST:PORT", at least one
  // Of an invite from watch_only_invite(). Its secret admits only observers.
  bool watch_only = false;
  bool from_premade = false;  // it was derived from a pre-made invite (meeting.hpp)
  // Only of pre-made invites. With either, the text begins with "moshpit4:".
  std::optional<TrainingMode> default_mode{};  // for a script that names none
  std::optional<PersonalPart> personal{};

  // "moshpit1:" and one word of letters, digits, '-' and '_', with a checksum against half-copied
  // invites.
  std::string text() const;

  // ErrorCode::invalid_argument with a sentence if the text is no invite, or not a whole one.
  static Result<Invite> parse(std::string_view text);
};

// An invite for PeerOptions::observer, whose text begins with "moshpit3:". It can read the plan and
// the peers' progress. The run's peers refuse it everything else, and the full invite cannot be
// computed from it. A watch-only invite is returned unchanged.
Invite watch_only_invite(Invite invite);

// ErrorCode::invalid_argument if the invite is watch-only, or for a helper.
Result<void> check_full_access(const Invite& invite);

}  // namespace moshpit
