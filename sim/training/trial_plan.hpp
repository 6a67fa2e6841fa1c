// TrialPlan: one simulated training run and its faults, drawn from a seed or written out. Pure.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "moshpit/run_plan.hpp"
#include "moshpit/time.hpp"
#include "sim/options.hpp"

namespace moshpit::sim {

// How long a fault lasts that outlasts the run.
inline constexpr Duration for_good = std::chrono::hours(24);

struct TrainingFault {
  enum class Kind {
    pause,        // the training loop stops unannounced, as for an evaluation
    freeze,       // the whole process stops
    late_join,    // the peer starts only now
    kill,         // the peer dies
    partition,    // the peers below `peer` are cut off from the others
    nan_batches,  // every fifth batch has NaN gradients
    huge_batch,   // one batch has a huge, finite gradient
    broken,       // from now on the peer's optimizer makes steps that are far too large
    slow_link,    // the peer's link is 16 times slower than the others'
    restart,      // the peer saves and stops, and a new process resumes from its checkpoint
  };
  Kind kind = Kind::pause;
  std::size_t peer = 0;
  Duration begins{0};  // after training has begun
  Duration lasts{0};

  bool is_active(Duration now) const { return now >= begins && now < begins + lasts; }
};

// What is given instead of drawn.
struct TrialChoice {
  std::optional<std::size_t> peers;  // at least 2
  bool streams = false;              // outer mode with fragments and int4
  bool is_auto = false;
  bool resumes = false;    // one peer, or all of them, restart
  bool has_sites = false;  // of auto mode: 8 to 40 peers in 2 to 5 sites
  bool is_large = false;   // of auto mode: 65 to 256 peers, with kills, freezes and a partition
};

struct TrialPlan {
  // In local steps. Auto mode has links on which its own period is not longer.
  static constexpr std::uint32_t period = 4;

  RunPlan run;  // without the model's lengths
  std::size_t peers = 2;
  std::vector<TrainingFault> faults;
  // This peer pauses until the run is over. If the others leave, they do so as soon as they finish.
  std::optional<std::size_t> oversleeper;
  bool others_leave = false;
  double bulk_weight = 1;  // NetworkModel::bulk_weight: slow links make auto mode use fewer bits
  std::vector<double> speeds{};        // of the peers' devices; none: all are 1
  bool is_padded = false;              // the model
  std::vector<std::uint32_t> sites{};  // of the peers, in ascending order; none: there are none
  HostOptions gateway{};               // of each site

  static TrialPlan draw(std::uint64_t seed, const TrialChoice& choice = {});
  // Auto mode with equal peers, groups of up to 16, and no faults.
  static TrialPlan automatic(std::size_t peers, double bulk_weight = 1);

  // Gives each fragment several chunks, and so several owners.
  void pad();
  // `delay` and `queue` are those of each site's gateway. It pads the model.
  void set_sites(std::vector<std::uint32_t> of_peers, Duration delay, Duration queue);
  // Adds a pause of `others_pause` for all others, just when the paused peer returns. So that peer
  // makes some steps alone.
  void add_relay(TrainingFault pause, Duration others_pause);

  double speed_of(std::size_t peer) const { return speeds.empty() ? 1 : speeds[peer]; }
  bool fits_one_group(std::size_t size) const {
    return run.mode == TrainingMode::automatic || size <= run.largest_group;
  }
  bool has(TrainingFault::Kind kind, std::size_t peer) const;
  // Its link is far slower than those among most others, so it may leave the rounds.
  bool has_slow_link(std::size_t peer) const;
  // When the last fault ends that can keep peers apart. Zero if there is none.
  Duration calm_from() const;
  // Whether every peer always has a common anchor with the others, so that no model is sent whole.
  bool needs_no_download() const;
  std::string text() const;
};

}  // namespace moshpit::sim
