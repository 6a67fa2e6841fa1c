// DivergenceTeller: reports a divergence when it happens, with the checkpoint that is kept and the
// command that resumes from it. One thread: the training thread.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <utility>

#include "app/system/output.hpp"
#include "app/training/training.hpp"
#include "checkpoint/divergence.hpp"

namespace moshpit {

class DivergenceTeller {
 public:
  // The options and the output outlive it.
  DivergenceTeller(std::string peer, const TrainingOptions& options, const Output& output)
      : peer_(std::move(peer)), options_(options), output_(output) {}

  // Call it after each batch. True once each time that the loss has risen far above its best.
  // Warns of a smaller rise that lasts.
  bool loss_has_risen(std::optional<double> smoothed);
  // Reports that rise, unless look_at_checkpoints() has reported the divergence.
  void tell_rise(std::uint64_t step) const;
  void tell_not_finite(std::uint64_t step) const;

  // Call it after each save. Reports the first checkpoint of a divergence.
  void look_at_checkpoints(std::uint64_t step);
  bool newest_checkpoint_is_bad() const { return newest_is_bad_; }

 private:
  // `kept`: the checkpoint that --resume would take; empty if there is no good one.
  void tell(std::uint64_t step, const std::string& reason, const std::string& kept) const;

  const std::string peer_;
  const TrainingOptions& options_;
  const Output& output_;
  DivergenceWatch watch_;
  std::uint64_t batches_ = 0;
  bool has_risen_ = false;  // and has not been good since
  bool newest_is_bad_ = false;
};

}  // namespace moshpit
