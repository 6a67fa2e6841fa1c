// Checkpoints: files with a run's state, from which a peer, or a whole run, goes on after
// everything else is gone.
//
// A checkpoint is written under another name and takes its own only when all of it is on the disk:
// a kill, a power cut or a full disk at any moment leaves the checkpoint before it, or the new one,
// whole. Each part carries its digest, so that one that the disk spoilt is passed over. Any thread,
// but one save at a time into a folder, whichever peer it is: a save removes what another has not
// finished. It belongs to one run and those that go on from it: of another one, which was further,
// the files would be taken for the newest.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "moshpit/ids.hpp"
#include "moshpit/peer.hpp"
#include "moshpit/result.hpp"

namespace moshpit {

struct Checkpoint {
  RunPlan plan;
  RunId run;
  std::uint64_t step = 0;         // the run's clock: averaging steps
  std::uint64_t local_steps = 0;  // of the peer that wrote it

  struct Section {
    std::string name;  // "parameters", "optimizer", ...
    std::vector<float> values;
    bool operator==(const Section&) const = default;
  };
  std::vector<Section> sections;  // at most 1,000, with names of at most 64 KiB
  // Names and values of whatever else the trainer wants back: at most 1,000, of 64 KiB each.
  std::vector<std::pair<std::string, std::string>> notes;
  // With Loading::spilled, the values of large sections by name. Their own `values` are empty.
  std::map<std::string, Values> spilled{};

  // Null if there is no section of that name.
  const Section* find(const std::string& name) const;
  // Wherever they lie. Empty if there is no section of that name.
  std::span<const float> values_of(const std::string& name) const;
  bool operator==(const Checkpoint&) const = default;
};

// Writes the checkpoint into the folder, which is made if it is missing, and then removes the
// oldest ones beyond `keep` (at least 1). Returns its file. Where the disk has no room for one more
// than is kept, an old one goes first. ErrorCode::io with a sentence, and the newest whole one of
// before is then still there; invalid_argument if no run can have such a plan, if `keep` is 0, if
// sections or notes are more or longer than said, or if what Trainer::checkpoint() gave has
// NaN or infinite values, or has diverged at the step of the last good checkpoint.
// If the parameters (in the section "state") or the note "loss" rise far above those of earlier
// checkpoints, the last good one stays as one of `keep`: the folder then has at most max(keep, 3).
// The first save of a run that resumed from it removes the diverged ones, and renames the newest of
// them to diverged.checkpoint.
Result<std::string> save_checkpoint(const std::string& folder, const Checkpoint& checkpoint,
                                    std::size_t keep);

// What a caller adds to a Trainer's checkpoint. Notes that the Trainer writes itself stay its own.
struct CheckpointExtras {
  std::vector<std::pair<std::string, std::string>> notes{};
  std::vector<std::pair<std::string, std::span<const float>>> sections{};
  // True when a newer checkpoint is to follow at once. A save that is not half done then ends with
  // ErrorCode::cancelled. The thread that saves calls this.
  std::function<bool()> is_superseded = [] { return false; };
  // Leaves out the optimizer state and unshared work, where the mode can resume without them. That
  // is a quarter of the size with Adam, for a machine that may be killed soon.
  bool has_only_weights = false;
  // Beyond `keep`, the save leaves older checkpoints at growing distances: the oldest, and for each
  // one that goes, an earlier one that is at most twice as many steps behind.
  bool keeps_older = false;
};

// A checkpoint that has been taken and is not saved yet: Trainer::take_checkpoint().
struct TakenCheckpoint {
  std::uint64_t step = 0;
  // As save_checkpoint(). Requires: the Trainer's peer still exists.
  std::function<Result<std::string>(const std::string& folder, std::size_t keep)> save;
};

struct LoadedCheckpoint {
  Checkpoint checkpoint;
  std::string file;
  std::vector<std::string> skipped;  // warnings: corrupt newer files, and a divergence
};

// `spilled` puts large sections into temporary files, if there is room. Trainer::resume() then
// reads them piece by piece, and needs no more main memory than a download.
enum class Loading : std::uint8_t { in_memory, spilled };

// The checkpoint of the greatest step in the folder that is whole or, if that one has diverged, the
// last good one. ErrorCode::io if there is none, with what is wrong with those that are there.
Result<LoadedCheckpoint> load_newest_checkpoint(const std::string& folder);
Result<LoadedCheckpoint> load_newest_checkpoint(const std::string& folder, Loading loading);

// One file. ErrorCode::io if it cannot be read, bad_data if it is not whole or no checkpoint.
Result<Checkpoint> load_checkpoint(const std::string& file);

}  // namespace moshpit
