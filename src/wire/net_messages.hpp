// The handshake's messages: what the two sides of a new link say before anything else is heard; and
// what a peer says and asks about its own addresses later. Everything after the handshake has an
// envelope (envelope.hpp). Decoders take foreign bytes: nothing comes back if a size is off.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "base/address.hpp"
#include "base/bytes.hpp"
#include "base/hash.hpp"
#include "moshpit/ids.hpp"
#include "moshpit/time.hpp"

namespace moshpit {

// Of the handshake and of the envelope. Peers of different versions do not talk to each other.
inline constexpr std::uint32_t network_version = 35;

// What a peer shows in a run that has an owner (order_messages.hpp).
struct Badge {
  Bytes grant{};               // signed by the owner
  Bytes proof{};               // a signature of this link with the grant's key
  Bytes orders{};              // the latest signed ones that the sender knows; empty: none
  std::uint64_t rollback = 0;  // the order of the one that its model follows
  std::string machine{};       // PeerOptions::name
};

struct Hello {
  std::uint32_t version = network_version;
  RunId run;
  Digest proof{};
  Contact sender;
  bool outbound_only = false;
  std::uint64_t incarnation = 0;
  std::uint64_t dial_number = 0;
  bool watch_only = false;  // the proof is made with the watch secret
  bool observer = false;
  bool helper = false;
  Badge badge{};
};

// Numbers are part of the wire format.
enum class RefusalReason : std::uint8_t {
  wrong_version = 1,
  not_a_member = 2,
  same_key = 3,  // as somebody else who takes part
  itself = 4,    // who was refused has dialled itself
  not_invited = 5,
  removed = 6,
  expired = 7,
  rolled_back = 8,
};

struct Refusal {
  RefusalReason reason = RefusalReason::not_a_member;
  std::uint32_t version = network_version;  // the refusing side's
  Bytes orders{};
};

// Where the sender is to be dialled from now on; no addresses: nowhere.
struct Whereabouts {
  std::vector<Address> addresses;
  bool relayed = false;  // as in a Contact
  bool punches = false;  // likewise
  bool stranded = false;
};

struct DialBackQuestion {
  std::vector<Address> addresses;
  Duration patience{0};    // on the wire in milliseconds
  std::uint16_t port = 0;  // to try at the host from which the asker's link comes; 0: none
};

// Whoever is told of them may dial them all: four times as many addresses as a Hello names.
inline constexpr std::size_t neighbours_limit = 4;

struct DialBackAnswer {
  bool reached = false;
  // Behind the asker's router, as it seems, and not reached either; at most neighbours_limit.
  std::vector<Contact> neighbours{};
  std::optional<Address> reached_at{};
};

using Opening = std::variant<Hello, Refusal>;

Bytes encode(const Hello& hello);
Bytes encode(const Refusal& refusal);
// Of addresses, as of those in a Hello, only the first eight are told.
Bytes encode(const Whereabouts& whereabouts);
Bytes encode(const DialBackQuestion& question);
Bytes encode(const DialBackAnswer& answer);

// Of a Hello of another version nothing but the version is read.
std::optional<Opening> decode_opening(ByteView bytes);
std::optional<Whereabouts> decode_whereabouts(ByteView bytes);
std::optional<DialBackQuestion> decode_dial_back_question(ByteView bytes);
std::optional<DialBackAnswer> decode_dial_back_answer(ByteView bytes);

}  // namespace moshpit
