// What the owner of a run signs, and what its peers ask each other about that. Decoders take
// foreign bytes and check no signature (net/authority.hpp does).
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/address.hpp"
#include "base/bytes.hpp"
#include "base/hash.hpp"

namespace moshpit {

// Of Ed25519. A signed message is its content, followed by the signature.
inline constexpr std::size_t signing_key_size = 32;
inline constexpr std::size_t owner_signature_size = 64;

// The numbers are stored in invites.
enum class GrantRole : std::uint8_t { member = 1, helper = 2, owner = 3 };

// The part of a personal invite that its machines show to other peers.
struct Grant {
  std::string name;
  GrantRole role = GrantRole::member;
  Bytes key{};                    // public; the invite has the private one
  std::uint64_t expires = 0;      // Unix time in seconds; 0: never
  std::uint64_t after_order = 0;  // the latest one when it was made
};

// All but the owner's own invite.
inline bool is_guest(const Grant& grant) { return grant.name != "owner"; }

// The numbers are stored in orders.
enum class RunCommand : std::uint8_t { train = 0, pause = 1, stop = 2 };

// It voids the grants of this name that were made before that order.
struct Removal {
  std::string name;
  std::uint64_t order = 0;
};

struct Rollback {
  std::uint64_t order = 0;  // 0: there has been none
  std::uint64_t size = 0;   // of the checkpoint file
  Digest digest{};
};

// A checkpoint file that a peer can give.
struct FileOffer {
  std::uint64_t number = 0;  // which BlockQuestion names
  std::uint64_t size = 0;
  Digest digest{};

  bool operator==(const FileOffer&) const = default;
};

inline FileOffer offer_in(const Rollback& rollback) {
  return {rollback.order, rollback.size, rollback.digest};
}

// What the run is, in digests (owner/signed_plan.hpp): a whole plan would not fit into a hello.
struct SignedPlan {
  static constexpr std::uint64_t most_steps = std::uint64_t{1} << 31;
  static constexpr std::uint64_t most_samples = std::uint64_t{1} << 53;

  std::uint64_t order = 0;     // 0: there is none
  std::uint64_t elements = 0;  // 0: only the length is signed
  std::uint64_t terms = 0;
  std::uint64_t terms_and_length = 0;
  // One of them, if the owner has set a length that replaces that of the scripts.
  std::uint64_t steps = 0;
  std::uint64_t samples = 0;
};

// Each order repeats all that still holds of the earlier ones, so a peer needs only the latest.
struct Orders {
  // With the longest names, they still fit into the first frame of a link.
  static constexpr std::size_t most_removals = 500;

  std::uint64_t number = 0;
  RunCommand command = RunCommand::train;
  std::vector<Removal> removals{};
  Rollback rollback{};
  SignedPlan plan{};
};

struct RosterEntry {
  Contact contact;
  std::string member;
  std::string machine;
  bool is_helper = false;
};

// The answer to any question of Protocol::roster.
struct Roster {
  static constexpr std::size_t most_linked = 512;

  std::uint64_t order = 0;
  bool has_rollback = false;          // the checkpoint file of the latest one
  std::vector<RosterEntry> linked{};  // trainers and helpers
  std::vector<Bytes> grants{};        // signed; as many, of all whom this machine has met
};

// The answer is the next bytes of an offered file, or empty.
struct BlockQuestion {
  std::uint64_t number = 0;
  std::uint64_t offset = 0;
};

Bytes encode(const Grant& grant);
Bytes encode(const Orders& orders);
Bytes encode(const Roster& roster);
Bytes encode(const BlockQuestion& question);

// These two take the content with its signature.
std::optional<Grant> decode_signed_grant(ByteView bytes);
std::optional<Orders> decode_signed_orders(ByteView bytes);
std::optional<Roster> decode_roster(ByteView bytes);
std::optional<BlockQuestion> decode_block_question(ByteView bytes);

}  // namespace moshpit
