// Retention: which checkpoints of a folder a new one continues, and which it replaces. Pure.
//
// The new checkpoint and the last good one before a divergence always stay. They count towards
// `keep`, and the newest of the others fill what is left, so a folder has at most max(keep, 3).
// CheckpointExtras::keeps_older adds at most two for each doubling of the run's length.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <set>
#include <vector>

#include "checkpoint/divergence.hpp"
#include "moshpit/ids.hpp"

namespace moshpit {

struct StoredCheckpoint {
  std::uint64_t step = 0;
  RunId run{};
  std::optional<DivergenceWatch> watch{};  // empty if the file cannot be judged
  bool is_final = false;                   // of its run
  HealthVerdict overruled{};               // by accept_losses()

  HealthVerdict verdict() const { return watch ? watch->verdict() : HealthVerdict(); }
};

// Drops the verdicts on the loss that must not hide a checkpoint: on a run's final model, and those
// that compare with a loss that was unknown, as in the checkpoints of the steps `understated`.
void accept_losses(std::vector<StoredCheckpoint>& stored,
                   const std::set<std::uint64_t>& understated);

class Retention {
 public:
  // Requires: `stored` is ordered by step.
  Retention(const std::vector<StoredCheckpoint>& stored, const RunId& run,
            const Measures& measures);

  // Has judged the new checkpoint.
  const DivergenceWatch& watch() const { return watch_; }
  // The new checkpoint has diverged, and has the file name of the last good one.
  bool overwrites_last_good() const;
  // The steps of a diverged attempt that the run has gone back from, oldest first. They must go,
  // or they would be taken for newer than the resumed run's checkpoints.
  const std::vector<std::uint64_t>& abandoned() const { return abandoned_; }
  // The other steps to remove once the new checkpoint is on the disk.
  std::vector<std::uint64_t> surplus(std::size_t keep, bool keeps_older = false) const;

 private:
  std::set<std::uint64_t> at_growing_distances() const;

  std::uint64_t step_;
  DivergenceWatch watch_;
  std::vector<std::uint64_t> abandoned_;
  std::vector<StoredCheckpoint> others_;
};

}  // namespace moshpit
