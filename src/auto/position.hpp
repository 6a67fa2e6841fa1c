// Position: how far an auto run has come, in optimizer steps and in samples, and whether that is
// its end. It never falls. Pure.
//
// A peer adds its own steps, and takes a higher position from its group. Its step counts as the
// share that its batch has of the largest one. So a machine with small or skipped batches cannot
// end the run before another one has trained on as much as it would have alone. Until a peer
// knows that share, its steps count whole, but only for itself.
#pragma once

#include <algorithm>
#include <cstdint>

#include "base/provenance.hpp"
#include "train/sample_count.hpp"

namespace moshpit {

class Position {
 public:
  // The plan outlives it.
  explicit Position(const RunPlan& plan) : plan_(plan) {}

  // Of a batch with samples, good or bad. `counts`: whether it may move the run.
  void batch_ended(double samples, bool counts, Time now);
  void batch_was_good(double samples) { recent_samples_ += samples; }
  // A device has found recent batches bad.
  void take_back(double samples) { recent_samples_ = std::max(0.0, recent_samples_ - samples); }

  void tell(Tempo& tempo) const;
  void hear(const Tempo& agreed);
  void reach(std::uint64_t steps);
  // The first batch follows.
  void begin() { before_step_ = steps_; }
  // This peer ends the run where it is.
  void end_here() { is_ended_ = true; }
  // The closing steps begin, wherever this peer is.
  void close();

  std::uint64_t steps() const { return std::max(steps_, before_correction_); }
  // Of the run, or an estimate if its length is in samples. 0 if it is endless or unknown.
  std::uint64_t last_step() const;
  bool is_last(std::uint64_t steps) const;
  bool is_at_the_end() const { return is_ended_ || is_last(steps_); }
  // Below 1 if its group takes its batch size for a count of tokens.
  double batch_share() const { return batch_share_; }
  SampleCount& samples() { return samples_; }
  const SampleCount& samples() const { return samples_; }

 private:
  float usual_batch() const;

  const RunPlan& plan_;
  SampleCount samples_;
  std::uint64_t steps_ = 0;
  std::uint64_t before_step_ = 0;  // when this peer began the step that it is making
  std::uint64_t of_run_ = 0;       // without own steps whose share is not known
  std::uint64_t before_correction_ = 0;
  double part_of_step_ = 0;
  double recent_samples_ = 0;  // of good batches; both fade
  double recent_batches_ = 0;
  double share_ = 1;       // of a step that a batch makes
  double local_step_ = 0;  // the fastest one, in seconds
  double batch_share_ = 1;
  bool knows_share_ = false;
  bool is_ended_ = false;
};

}  // namespace moshpit
