// What a round and an averaging step did: the data in which a failed peer appears. A failure
// is data, not an error.
#pragma once

#include <bitset>
#include <compare>
#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "moshpit/grid.hpp"
#include "moshpit/ids.hpp"
#include "moshpit/time.hpp"

namespace moshpit {

// The run's clock: averaging step, and round within the step.
struct RoundTime {
  std::uint64_t step = 0;
  std::uint32_t round = 0;

  auto operator<=>(const RoundTime&) const = default;
};

// A set of members of one group, by their index in its member list.
inline constexpr std::size_t group_size_limit = 256;
using MemberSet = std::bitset<group_size_limit>;

// For each member of a group, the index of the first member of its site. Empty if all members are
// in one site, or each is in its own.
using Sites = std::vector<std::uint16_t>;

enum class RoundOutcome {
  averaged,  // a group was assembled and at least one chunk was averaged with somebody else
  alone,     // nobody else came to this peer's group
  failed,    // a group was assembled and nothing was averaged with anybody: not every chunk came
             // before the deadline, or (`view` is set) nobody else was left or had any weight
};

enum class LossReason {
  disconnected,  // its link closed, or it left the run
  silent,        // its link stands, and it made no progress for longer than the suspicion limit
  refused,  // it sent something that is not allowed in: not finite, wrong size, wrong round, ...
  unreachable,  // this peer needed a link to it, and had none at any time of the round
};

struct LostPeer {
  PeerId peer;
  LossReason reason = LossReason::disconnected;
  std::string sentence;                  // what happened, for a person
  std::vector<std::string> addresses{};  // at which it is unreachable; none if it is outbound-only
};

// The same as other peers hear of it afterwards.
struct PastLoss {
  PeerId peer;
  std::uint64_t step = 0;
  LossReason reason = LossReason::disconnected;
};

// One chunk of the vector: elements [begin, end).
struct ChunkReport {
  std::size_t begin = 0;
  std::size_t end = 0;
  bool averaged = false;   // false: the round failed or nobody had any weight; the values stay
  MemberSet contributors;  // whose values are in the mean; empty if not averaged
  double mean_weight = 0;  // the mean weight of the contributors, carried into the next round
};

// Where the time of an all-reduce went at this peer; all together are RoundReport::reducing. What
// the loop's thread encrypts is in transfer and waiting.
struct RoundPhases {
  Duration transfer{0};  // while something was left to send, but for the next two
  Duration codec{0};     // from values to frames, and from results to values
  Duration sum{0};       // checking what came, and taking the means of the chunks of its own
  Duration waiting{0};   // for others, with everything sent
};

// What went between this peer and one member of the group in one round.
struct MemberTraffic {
  std::uint64_t bytes_sent = 0;  // payload and chunk headers
  std::uint64_t bytes_received = 0;
  double goodput = 0;  // bytes a second that came from it until its last frame; 0: nothing came
  // The time spent on those chunks of this peer's slice for which its part came last.
  Duration waited{0};
  Duration contributed{0};  // until the last of its parts of this peer's slice had come
  bool is_owner = false;    // it has sent results, so it has timed the others' parts
};

struct RoundReport {
  RoundTime time;
  RoundId id;
  Grid grid;                    // on which the group met
  std::string group;            // the grid key, as "(2,*)"
  std::vector<PeerId> members;  // in member order; empty if alone
  std::size_t self = 0;         // this peer's index in members
  RoundOutcome outcome = RoundOutcome::alone;
  std::vector<ChunkReport> chunks;  // every chunk of the vector, in order; empty if alone
  MemberSet view;                   // who took part to the end, this peer included; else nobody
  std::uint32_t take_overs = 0;     // so often the members agreed to go on without somebody
  std::vector<LostPeer> lost;
  std::uint64_t bytes_sent = 0;  // payload and chunk headers
  std::uint64_t bytes_received = 0;
  std::vector<MemberTraffic> traffic;  // in member order, with nothing for this peer itself
  Time ended{};                        // on this peer's own clock
  Duration matching{0};                // from the announcement until the group stood
  Duration deadline{0};                // of the all-reduce, fixed when the group was assembled
  Duration reducing{0};                // from then until the results were in the vector
  RoundPhases phases;                  // of it
  Sites sites{};
};

struct StepReport {
  std::uint64_t step = 0;
  std::vector<RoundReport> rounds;
  Duration duration{0};
};

// The other peers in the views of its rounds. Where none was lost, they have the same result.
std::vector<PeerId> shared_with(const StepReport& report);
// Says who else has the model, given the report of Trainer::finish().
std::string describe_final_model(const StepReport& report);

}  // namespace moshpit
