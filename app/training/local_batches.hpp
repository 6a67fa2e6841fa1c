// LocalBatches: what a peer computes from its own data: batch after batch at the rate that the run
// has by then, and the test data at the end. Data that cannot be read are waited for. One thread.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>

#include "app/training/effort.hpp"
#include "app/training/outage.hpp"
#include "app/training/training.hpp"

namespace moshpit {

class LocalBatches {
 public:
  // What it is given outlives this.
  LocalBatches(const Peer& peer, const Assignment& assignment, const TrainingOptions& options,
               Trainer& trainer, const Output& output, const Interrupt& interrupt);

  // Examples of one.
  std::uint32_t size() const { return size_; }

  // Leaves the gradients of the next one in the model, and returns its mean loss; nothing if no
  // example could be read, or if it was cut short, as at the end of the run. `applied` hears of the
  // averaging steps that were applied meanwhile. After each part of a batch it leaves the processor
  // to others, as far as somebody wants that.
  std::optional<double> compute(const std::function<void(const StepReport&)>& applied);

  // On all test data, unless somebody wants to leave.
  Evaluation evaluate();

  // Not once the disk is gone, or the folder.
  bool has_data() const { return !outage_.is_final(); }
  // Why nothing could be read the last time, if that was so.
  std::optional<Error> problem() const {
    return outage_.lasts() ? learner_.problem() : std::nullopt;
  }

 private:
  bool goes_on() const;
  std::optional<double> compute_part(std::uint32_t examples);
  double rate() const;
  std::uint64_t clock() const;
  bool has_read();

  const Peer& peer_;
  Learner& learner_;
  const RunSettings& settings_;
  const std::uint32_t micro_batch_;
  const std::uint32_t size_;
  Trainer& trainer_;
  const Output& output_;
  const Interrupt& interrupt_;
  Effort effort_;
  Outage outage_;
};

}  // namespace moshpit
