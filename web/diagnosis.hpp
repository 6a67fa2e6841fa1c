// Diagnosis: what the members' records say about the run as a whole. The page, /metrics and
// `moshpit status` all show this one. Pure.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "moshpit/peer.hpp"
#include "web/fleet_facts.hpp"
#include "web/pair_paths.hpp"

namespace moshpit {

// The seconds of a recent round for which a member's group waited for it.
struct Delay {
  double arrival = 0;   // it came to the group after the others
  double transfer = 0;  // its data came after the others'

  double seconds() const { return arrival + transfer; }
};

// Means over some rounds, with times in seconds.
struct RoundMeans {
  double complete_share = 0;
  double matching = 0;
  double reducing = 0;

  double seconds() const { return matching + reducing; }
};

struct NamedPeer {
  PeerId id;
  std::string name;

  // "gpu-1 (3fa9c2d1)": several peers may have one name.
  std::string label() const;
};

struct BrokenPath {
  NamedPeer from;
  NamedPeer to;
  std::string address;
  bool is_relayed = false;
};

struct NewestCheckpoint {
  PeerId peer;
  std::uint64_t step = 0;
  double age = 0;  // seconds
};

struct RunFinding {
  std::string kind;  // docs/reference/json.md lists them
  std::string sentence;
};

enum class RunCondition : std::uint8_t { waiting, training, stalled, paused, stopped };

struct Diagnosis {
  std::string waiting_for;           // completes "The run waits for"
  std::optional<RoundMeans> rounds;  // the recent ones of all members
  std::map<PeerId, Delay> delays;    // of every member
  std::vector<BrokenPath> broken_paths;
  std::optional<bool> replicas_agree;  // unknown unless two members have lately tried to average
  std::optional<NewestCheckpoint> checkpoint;
  std::vector<RunFinding> findings;
  // Only in auto mode: as the member that is furthest knows them.
  std::optional<Cadence> cadence{};
  std::uint64_t position = 0;
  std::uint64_t last_position = 0;
  TimeUse time_use{};  // of all members together
  std::vector<PairPath> paths{};
  FleetFacts facts{};
  RunCondition state = RunCondition::waiting;  // for its first steps
  std::set<PeerId> lost{};  // their records have yet to expire, and count for nothing
};

Diagnosis diagnose(const RunPlan& plan, const Grid& grid, const std::vector<MemberStatus>& members,
                   const std::vector<MemberStatus>& helpers, const OwnerStatus& owner = {});

// In a stall, what a machine has trained by itself counts as waiting, although it cannot know that.
TimeUse time_use_of(const MemberStatus& member, const Diagnosis& diagnosis);
// The member's Activity, or "lost" or "paused".
const char* activity_of(const MemberStatus& member, const Diagnosis& diagnosis);
NamedPeer named(const MemberStatus& member);
// Nothing without rounds.
std::optional<RoundMeans> means_of(const RoundTotals& totals);

// The latest step in which others lost the member; nothing if it has told of a newer one since.
std::optional<std::uint64_t> lost_in(const MemberStatus& member,
                                     const std::vector<MemberStatus>& all);

}  // namespace moshpit
