// The messages of auto mode's steps (docs/internals/fleet.md). All are one-way. Decoding checks
// ranges, and believes no length that it is told.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <variant>
#include <vector>

#include "base/address.hpp"
#include "base/bytes.hpp"
#include "base/packed.hpp"
#include "base/provenance.hpp"
#include "moshpit/report.hpp"

namespace moshpit {

// The most peers that one leader lists.
inline constexpr std::size_t fleet_limit = 2048;
// An uplink counts as at most so many times the usual one.
inline constexpr double fastest_uplink = 4;

// Whom the sender follows, or that it leads.
struct Banner {
  Contact leader;
  std::uint32_t size = 0;  // of that leader's fleet; 0: the sender is still asking it
  bool has_stepped = false;
  std::optional<PeerId> unreached{};  // a better leader, which that one cannot connect to
};

// The leader's decision on a step: all members apply exactly the results that are not left out.
struct Seal {
  std::uint64_t step = 0;
  std::uint64_t call = 0;
  std::vector<std::uint32_t> left_out{};  // chunks
  MemberSet gone{};                       // attendees
  std::vector<PeerId> lost{};             // members whose links have broken since the last seal
};

struct Join {
  bool listens = false;      // it wants the results of the coming steps
  bool is_stepping = false;  // and is to be awaited in them
  Neighbors neighbors{};
  std::vector<Seal> seals{};  // its latest ones, which a lost leader may have sent only to some
};

struct Welcome {
  std::uint64_t called = 0;  // the latest step that the sender has called
  std::vector<Seal> seals{};
};

// In seconds for each bit that a value has. 0: unknown.
struct LinkTimes {
  float upload = 0;  // of a whole fragment
  float round = 0;   // from the call to the last result
};

// A member has begun a step.
struct Ready {
  std::uint64_t step = 0;
  Bytes note{};
  std::uint64_t content = 0;  // as in Group
  bool is_packed = false;
  bool is_catching_up = false;  // so it is not to be awaited yet
  float speed = 1;              // of its uplink, relative to the usual one
  LinkTimes times{};
  Neighbors neighbors{};
  std::vector<PeerId> unreached{};  // members that it has failed to dial
};

// A member list, as runs of an earlier list to which `added` is appended.
struct RosterChange {
  struct Run {
    std::uint32_t first = 0;
    std::uint32_t count = 0;
  };

  std::uint64_t base = 0;  // the call that had the earlier list; 0: it is empty
  std::vector<Contact> added{};
  std::vector<Run> runs{};
};

// Who takes part in a step. The first members are its attendees, and the others only listen.
struct StepCall {
  std::uint64_t step = 0;
  std::uint64_t id = 0;
  RosterChange roster{};
  std::uint32_t attendees = 0;
  std::vector<std::uint16_t> owners{};  // of each chunk; none unless packed changes are exchanged
  Sites sites{};
  std::vector<std::uint64_t> bandwidths{};  // as in Group, if an all-reduce follows
  std::uint64_t content = 0;
  Duration slack{0};  // as in Stragglers
  LinkTimes usual{};
  Bytes ruling{};
};

// Some chunks of a step, which have the same codec, weight and contributors.
struct StepPart {
  enum class Kind : std::uint8_t { contribution, site_mean, result };
  struct Chunk {
    std::uint32_t index = 0;
    SharedBytes values{};  // none: the sender skips it, or nobody had any weight
  };

  std::uint64_t step = 0;
  std::uint64_t call = 0;  // 0 in a contribution, which may leave before the call has come
  Kind kind = Kind::contribution;
  Codec codec = Codec::int1;
  double weight = 0;  // of all contributors; that of a contribution is in the call
  MemberSet contributors{};
  std::vector<Chunk> chunks{};
  bool wants_receipt = false;
};

// Asks for sealed results that have not come.
struct Fetch {
  std::uint64_t step = 0;
  std::uint64_t call = 0;
  std::vector<std::uint32_t> chunks{};
};

struct Signal {
  enum class Kind : std::uint8_t {
    leaves,   // the sender takes no part in the steps
    due,      // the leader is waiting for this step's notes
    passed,   // it will make no further call of this step
    uploads,  // the sender begins to send its parts of this step, and will want a receipt
    receipt,  // the last of them has come, `took` after that
    lacks,    // the sender does not hold all that was fetched
    refuses,  // the leader does not merge this replica, so its peer is to catch up
  };

  Kind kind = Kind::leaves;
  std::uint64_t step = 0;
  Duration took{0};
};

using FleetMessage =
    std::variant<Banner, Join, Welcome, Ready, StepCall, StepPart, Seal, Fetch, Signal>;

struct Letter {
  std::vector<PeerId> to;
  FleetMessage message;
};
using Letters = std::vector<Letter>;

Bytes encode(const FleetMessage& message);
std::optional<FleetMessage> decode_fleet_message(ByteView bytes);

}  // namespace moshpit
