// CheckpointFolder: the checkpoints of one folder, over any file system. What include/moshpit/
// checkpoint.hpp promises is kept here, by the order of the steps:
//
// write all of it under a name that no checkpoint has, and wait until it is on the disk; only then
// give it its name, and wait until that is on the disk; only then remove older ones. What a stopped
// save left behind is removed before the next one begins, so that it fills no disk. Where writing
// fails, as on a full disk, an old one goes and all is written once more: the newest whole one
// stays. Retention decides which files go.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <vector>

#include "checkpoint/checkpoint_source.hpp"
#include "checkpoint/divergence.hpp"
#include "checkpoint/file_system.hpp"
#include "checkpoint/retention.hpp"
#include "moshpit/checkpoint.hpp"

namespace moshpit {

struct Divergence {
  std::string reason;
  std::string last_good_file;  // which load_newest() takes
};

class CheckpointFolder {
 public:
  // The file system outlives it.
  CheckpointFolder(FileSystem& files, std::string folder)
      : files_(files), folder_(std::move(folder)) {}
  // A path or a URL, as files_at() finds it.
  static Result<CheckpointFolder> at(const std::string& folder);

  Result<std::string> save(const CheckpointSource& source, std::size_t keep);
  Result<std::string> save(const Checkpoint& checkpoint, std::size_t keep) {
    return save(source_of(checkpoint), keep);
  }
  // For a run whose new plan counts fewer steps for the same work. Saves the checkpoint, and then
  // removes the files of greater steps, which would be taken for newer ones.
  Result<void> renumber(const Checkpoint& checkpoint);
  // Moves the checkpoints from before that rollback into a subfolder, which no save touches.
  Result<void> move_away_before(std::uint64_t rollback, const RunId& run);
  // Moves all checkpoints into a new subfolder, earlier-N.
  Result<void> set_all_aside();

  Result<LoadedCheckpoint> load_newest(Loading loading = Loading::in_memory);
  // Empty unless the newest checkpoint has diverged.
  std::optional<Divergence> divergence();

 private:
  Result<void> remove_unfinished();
  Result<void> move_into(const std::string& subfolder,
                         const std::function<Result<bool>(const std::string& file)>& stays);
  // `next`: the checkpoint that is about to be saved, if any.
  Result<std::vector<StoredCheckpoint>> survey(const Checkpoint* next);
  void judge_version_1(std::span<StoredCheckpoint> stored, const Checkpoint* next);
  Result<LoadedCheckpoint> load_from(const std::vector<StoredCheckpoint>& stored, Loading loading);
  bool make_room(const std::vector<StoredCheckpoint>& stored,
                 const std::set<std::uint64_t>& spared);
  struct Attempt {
    Result<void> written;
    Retention retention;
  };
  Attempt write(const std::string& file, const CheckpointSource& source,
                const std::vector<StoredCheckpoint>& stored);
  Result<void> remove_old(const Retention& retention, std::size_t keep, bool keeps_older);
  std::string file_of(std::uint64_t step) const;
  std::string path(const std::string& name) const { return folder_ + "/" + name; }

  FileSystem& files_;
  std::string folder_;
};

Result<Checkpoint> read_checkpoint(FileSystem& files, const std::string& file,
                                   Loading loading = Loading::in_memory);

}  // namespace moshpit
