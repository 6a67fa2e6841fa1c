// DeferredBatches: the batches that count as work until their device says otherwise. Pure.
#pragma once

#include <utility>

#include "moshpit/trained_model.hpp"
#include "train/step_under_way.hpp"

namespace moshpit {

class DeferredBatches {
 public:
  struct Verdict {
    LocalWork good;
    LocalWork bad;
  };

  // False if the caller has to check the batch, and to call found_good() if it passes.
  bool add(const TrainedModel& model, double samples) {
    if (!model.device || is_broken_ || !model.device->defer_batch(samples)) return false;
    work_ += {samples, 1};
    return true;
  }
  void found_good() { is_broken_ = false; }

  // Waits for the device.
  Verdict settle(const TrainedModel& model) {
    if (!model.device || work_.batches == 0) return {};
    const BadBatches bad = model.device->settle_batches();
    if (model.has_failed()) return {};
    Verdict verdict{std::exchange(work_, {}), {bad.samples, bad.batches}};
    verdict.good -= verdict.bad;
    is_broken_ = verdict.good.batches == 0;
    return verdict;
  }

 private:
  LocalWork work_;
  bool is_broken_ = false;  // such a device does no work that a wait could delay
};

}  // namespace moshpit
