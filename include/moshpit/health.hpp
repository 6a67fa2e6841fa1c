// PeerHealth: what a peer publishes about itself so that an operator can see why a run is slow.
// Peer::members() returns it for every peer. It can be 10 s old, or 25 s in a run of hundreds.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "moshpit/cadence.hpp"
#include "moshpit/goodput.hpp"
#include "moshpit/path.hpp"
#include "moshpit/time.hpp"

namespace moshpit {

inline constexpr std::size_t peer_name_limit = 64;  // bytes, as for a host name

enum class Activity : std::uint8_t {
  training,     // or anything else outside the library
  averaging,    // an averaging step is in progress, perhaps beside training
  downloading,  // the run's state
  finishing,    // it waits for the others to reach the last step
  following,    // its link is too slow for the rounds, so it averages through one other peer
};

// Sums over a number of rounds.
struct RoundTotals {
  std::uint64_t rounds = 0;
  std::uint64_t complete = 0;  // those that averaged with a group and lost none of its members
  Duration matching{0};        // as in RoundReport
  Duration reducing{0};

  bool operator==(const RoundTotals&) const = default;
};

// Other peers are named by PeerId::leading(), which keeps the record small.
struct AwaitedPeer {
  std::uint64_t peer = 0;
  Duration waited{0};  // MemberTraffic::waited, summed over the recent rounds

  bool operator==(const AwaitedPeer&) const = default;
};

struct UnreachedPeer {
  std::uint64_t peer = 0;
  std::string address;      // where it could not be dialled
  bool is_relayed = false;  // helpers carry the traffic instead

  bool operator==(const UnreachedPeer&) const = default;
};

struct PeerPath {
  std::uint64_t peer = 0;
  Path path = Path::relayed;

  bool operator==(const PeerPath&) const = default;
};

struct PeerHealth {
  static constexpr std::size_t most_paths = 16;
  static constexpr std::size_t recent_rounds = 20;
  static constexpr std::size_t most_listed = 4;  // in `awaited` and in `unreached`

  std::string name;  // PeerOptions::name: UTF-8 without control characters
  Activity activity = Activity::training;
  Duration activity_time{0};  // so far; 0 while training
  std::string waiting_for;    // details, once the activity has lasted a second

  RoundTotals total;   // since the peer joined
  RoundTotals recent;  // the last `recent_rounds`, without those before it first had company
  // The matching time per round, as a median over the recent steps whose rounds were all complete.
  // A group forms at one moment for all, so the member with the smallest value comes last.
  std::optional<Duration> usual_matching;
  std::uint32_t largest_group = 0;  // of the recent rounds
  // Averaging steps since its replica last agreed with those of its group.
  std::uint64_t steps_apart = 0;

  std::uint64_t bytes_sent = 0;  // as in Snapshot
  std::uint64_t bytes_received = 0;
  std::vector<AwaitedPeer> awaited;  // the longest wait first
  std::vector<UnreachedPeer> unreached;

  std::optional<Duration> checkpoint_age;  // nothing if this peer has written no checkpoint
  std::uint64_t checkpoint_step = 0;

  // Only in auto mode, as of the peer's latest averaging step. Period and bytes are as observed.
  std::optional<Cadence> cadence{};
  std::uint64_t position = 0;  // the run's optimizer steps so far

  TimeUse time_use{};  // of its Trainer
  // Its links to other trainers that are not Path::direct, the worst first.
  std::vector<PeerPath> paths{};

  // Since its last step that averaged with another peer; nothing if there was none.
  std::optional<Duration> average_age{};
  // Only in auto mode. Its samples that have reached the model, a second, over the last three
  // periods and at least 10 s.
  double merged_samples_per_second = 0;
  // PeerOptions::site, or else the brief id of its site's first member; empty without either.
  std::string site{};
  // That all peers together had trained on, as of its latest averaging step.
  double samples = 0;

  std::string optimizer_settings{};  // as Peer::publish_optimizer_settings(); it may be left out
  double batch_size = 0;
  double usual_loss = 0;   // over the last seconds; 0 if it reports none
  bool is_paused = false;  // by the run's owner

  // In a run that has an owner: the name of its invite, and the latest order when that was made.
  std::string member{};
  std::uint64_t invited_after = 0;
  double merged_samples = 0;  // only in auto mode: its own that have reached the model, in all
  // Since its work last reached the model, if that is over three periods and 10 s ago. This time
  // counts as waiting in `time_use`.
  std::optional<Duration> work_overdue{};
  double sent_bytes_per_second = 0;  // over as long as the samples

  bool operator==(const PeerHealth&) const = default;
};

}  // namespace moshpit
