// The files that a peer's training leaves: its checkpoints, and the final parameters.
#pragma once

#include <chrono>
#include <cstdint>
#include <future>
#include <optional>
#include <string>

#include "app/training/training.hpp"
#include "moshpit/moshpit.hpp"

namespace moshpit {

// Before hours of work and not after them: whether this peer, whose training has begun so many
// steps, can write what `options` names, and pushes out nothing that belongs to another training.
std::optional<Error> check_files(const TrainingOptions& options, const Peer& peer,
                                 std::uint64_t step);
Error already_holds_a_checkpoint(const std::string& folder, std::uint64_t step);

// Where the parameters of a training lie that was to fill this file and has not come to its end.
std::string unfinished(const std::string& file);

// The parameters of the checkpoint, then its running statistics, as many as this model has, as raw
// fp32. All or nothing: what was in the file stays if this fails. Otherwise nobody needs what was
// unfinished, and it is removed. The pieces of words of a language model are in FILE.pieces then.
bool save_parameters(const std::string& file, const Checkpoint& checkpoint, Learner& learner);

// Writes a language model's tokenizer beside the checkpoint `file`, if that was saved. Returns
// `file`, or the error.
Result<std::string> keep_vocabulary(const TrainingOptions& options, Result<std::string> file,
                                    const Learner& learner);

Error not_written(const std::string& file);

// A sentence on where those of a training that is over are, or how to get them. Empty if they are
// nowhere.
std::string where_the_parameters_are(const TrainingOptions& options);

// Those that a trainer fills while it trains. One thread: that which trains.
class TrainingFiles {
 public:
  // What it is given outlives this.
  TrainingFiles(const TrainingOptions& options, const Trainer& trainer, Learner& learner);

  // There is something new to keep.
  void step_settled() { is_outdated_ = true; }
  bool checkpoint_is_due() const;
  // Its file. `loss`: the smoothed one, by which a divergence is recognised.
  Result<std::string> write_checkpoint(std::optional<double> loss = {});
  // The same on another thread. Call take_written() until it returns the result.
  void begin_checkpoint(std::optional<double> loss);
  std::optional<Result<std::string>> take_written(bool waits);
  // Of the last checkpoint that was written, if any was.
  std::optional<std::uint64_t> step_kept() const { return step_kept_; }

  // What the trainer hands out, and not the model's own memory, which may be ahead (trainer.hpp).
  bool save(const std::string& file) const;

 private:
  using Clock = std::chrono::steady_clock;

  TakenCheckpoint take_checkpoint(bool copies, std::optional<double> loss);
  Result<std::string> conclude(Result<std::string> file);

  const TrainingOptions& options_;
  const Trainer& trainer_;
  Learner& learner_;
  Clock::time_point began_ = Clock::now();
  CheckpointPolicy policy_;
  std::future<Result<std::string>> writing_;
  std::uint64_t step_taken_ = 0;
  bool is_outdated_ = false;  // the last checkpoint
  std::optional<std::uint64_t> step_kept_;
};

}  // namespace moshpit
