// Provenance: what a training peer tells its group about its contribution, and Review: what it
// learns from the groups of a step. docs/internals/training.md explains the rules that use them.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/costs.hpp"
#include "base/follower_work.hpp"
#include "base/packed.hpp"
#include "base/stride.hpp"
#include "moshpit/peer.hpp"

namespace moshpit {

// Random projections of a vector. The distance between two sketches estimates the distance between
// their vectors, and equal vectors have equal sketches.
using Sketch = std::array<double, 8>;

// The norm of a vector. A healthy one grows at most in proportion to `scale`, such as the number of
// local steps behind an update. A norm of 0 says nothing.
struct Magnitude {
  double norm = 0;
  double scale = 1;
};

struct Gauge {
  Magnitude now;
  Magnitude usual;  // the largest typical one that the run has seen recently
};

// The indices of Provenance::gauges.
inline constexpr std::size_t update_gauge = 0;     // the local work or the gradient
inline constexpr std::size_t movement_gauge = 1;   // a replica's recent steps, or all parameters
inline constexpr std::size_t estimates_gauge = 2;  // buffers and optimizer state

inline constexpr std::size_t optimizer_settings_limit = 200;

// A batch that is so many times the usual one is taken for a count of tokens, not of samples.
inline constexpr double miscounted_batch_ratio = 100;

// Of Provenance::emphasis. Beyond it, larger gradients make longer steps.
inline constexpr double largest_emphasis = 4;
inline constexpr double least_emphasis = 1.0 / 128;

// What the peers of an auto run tell each other. Each round combines it over the group.
struct Tempo {
  Costs costs{};
  Codec codec = Codec::int1;   // of this step's mean; the group takes the coarsest
  std::uint64_t position = 0;  // the run's optimizer steps; the group takes the most
  Stride stride{};
  std::uint32_t moments = 0;  // the length of Submission::moments; the group takes the longest
  // These hold for the group if they hold for one member.
  bool lacks_moments = false;   // it has never got the fleet's, so the others are to bring theirs
  bool delays_moments = false;  // it has weight and second moments, but has not brought them yet
  bool lacks_batch = false;     // it has not ended a batch yet
  // These hold for the group if they hold for all members, and for more than half.
  bool all_end = false;    // as Provenance::ends_run
  bool is_edited = false;  // it waits to share what its script has done to the weights
  float batch = 0;         // its usual samples in a local step; the group takes the most
  float moment_scale = 0;  // the mean of its latest summary; the group takes the upper median
  bool drifts = false;     // its data differ; holds for the group if it holds for a quarter
};

// What a member of an auto run tells its group, so that sides that were apart can merge
// (replica/history.hpp).
struct AnchorNews {
  static constexpr std::size_t most_kept = 3;

  std::vector<std::uint64_t> kept{};  // fingerprints of the fragment's former anchors, newest first
  std::uint64_t settled_until = 0;    // it has ended all its steps up to this one
  std::uint64_t spoilt_step = 0;      // the latest in which its view lacked a member
};

// A peer is named by two bytes of its id.
using Neighbors = std::vector<std::uint16_t>;
inline constexpr std::size_t most_neighbors = 120;

struct Provenance {
  bool has_state = true;  // false: the model is none of the run's
  double work = 0;        // the samples that the state was trained on
  double step_work = 0;   // what a recent averaging step added to that
  // Of the parameters, in the modes in which all peers hold the same ones.
  std::optional<Sketch> sketch;
  std::array<Gauge, 3> gauges{};
  std::uint64_t history = 0;       // the rounds from which the usual norms are known
  std::string optimizer_settings;  // of the latest optimizer step that all peers made
  bool is_check = false;           // the step averages the buffers, and replicas that differ at all

  // These change from round to round within a step.
  double weight = 0;
  bool is_mean = false;       // an earlier round has replaced the contribution
  bool brings_state = false;  // it offers its state to members whose replicas differ
  bool saw_apart = false;     // it has seen such members in this step, or heard of them
  bool ends_run = false;      // before the plan's last step: it, or a member that it has met
  std::optional<Tempo> tempo{};

  // Only in auto mode.
  AnchorNews anchors{};
  // Its samples less its weight: those of earlier turns in which its work did not count, and what a
  // steady weight is off by.
  double missed_samples = 0;
  std::uint32_t strikes = 0;  // of its recent updates (base/influence.hpp)
  std::uint16_t setup = 0;    // a hash of its optimizer's first settings; 0: unknown
  float emphasis = 1;         // it asks for so many times its weight (auto/moment_sharing.hpp)
};

struct Submission {
  Provenance provenance;
  // Beside a change: at a check, or if replicas were seen to differ. In auto mode it is always
  // there, because it is no copy, and it lacks the buffers.
  Values state;
  Values buffers{};  // only at a check, and in auto mode

  // Only in auto mode.
  Packed change{};   // instead of StepRequest::values
  Values moments{};  // a summary of the optimizer's second moments, now and then
  // For the chunks that this peer owns. Nothing: it drops its residuals.
  std::optional<Carry> carry{};
  bool overlaps = false;     // the previous step is not settled yet
  double own_samples = 0;    // of the request's weight; the rest is a follower's
  bool counts_alone = true;  // if it meets nobody; false if the work then waits for the next step
};

struct TrainingWarning {
  std::string cause;  // the same for repetitions of a warning
  std::string text;
};

struct Review {
  // Of the state that the step leaves, before the step's own work is added.
  Provenance provenance;
  double samples = 0;        // about so many are in the step's mean
  double most_samples = 0;   // of one member of its first group
  bool is_outlier = false;   // this peer's contribution was left out as broken
  bool is_ahead = false;     // the mean is of older states than this peer's, which is to stay
  bool is_behind = false;    // a member had a better state, and this peer has not got it
  bool needs_state = false;  // replicas differ, so the next submission is to bring the state
  Values state;              // the group's state, if it was averaged beside a change
  Values buffers;  // the group's mean, if they were averaged without the rest of the state
  std::vector<TrainingWarning> warnings;
  Duration round_trip{0};      // this peer's usual one
  double bandwidth_limit = 0;  // this peer's, in bytes a second; 0: none
  bool can_overlap = false;    // the next steps may each begin before the previous one has ended

  // Only in auto mode (docs/internals/auto.md, rejoining.md).
  Packed mean;                // instead of StepOutcome::values; chunks without a mean are empty
  Values moments;             // the group's mean, if they were averaged
  Duration sending{0};        // for which the step has filled this peer's uplink; 0: unknown
  bool has_listened = false;  // its note was too late, so it has only got the mean
  bool is_outside = false;    // this peer takes no part in the rounds
  bool is_too_old = false;    // its sponsor has not used its work
  double own_samples = 0;     // so many of this peer's have reached the fragment's anchor
  std::vector<bool> counted;  // by chunk of a step that failed only here: the mean has its work
  std::optional<RunState> run_state;        // instead of rounds: what it has caught up with
  std::vector<FollowerWork> follower_work;  // for its next contributions
};

}  // namespace moshpit
