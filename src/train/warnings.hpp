// Warnings: what training has to tell the user. A cause that persists is reported the 1st, 2nd,
// 4th, 8th ... time, so that it neither floods a log nor is forgotten. Pure.
#pragma once

#include <bit>
#include <cstdint>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "base/provenance.hpp"

namespace moshpit {

inline TrainingWarning bad_batch_warning() {
  return {"batch",
          "A batch had NaN or infinite gradients and was skipped. If most batches do, training has "
          "diverged: lower the learning rate."};
}

inline TrainingWarning divergence_warning() {
  return {"diverged",
          "This peer's parameters or optimizer state became NaN or infinite, so its work since the "
          "last averaging step was dropped. If this repeats, training has diverged: lower the "
          "learning rate."};
}

inline TrainingWarning newcomer_warning() {
  return {"newcomer",
          "This peer does not have the run's model, so its work is dropped. It needs a peer that "
          "has the model. If all of them are gone, resume from a checkpoint."};
}

inline TrainingWarning attachments_warning() {
  return {"attachments",
          "This peer could not download the run's model and got it by averaging, so it keeps its "
          "own integer buffers and constants. If those are random, restart this peer."};
}

class Warnings {
 public:
  void add(TrainingWarning warning) {
    const std::uint64_t times = ++times_[warning.cause];
    if (!std::has_single_bit(times)) return;
    if (times > 1) warning.text += " (" + std::to_string(times) + " times so far)";
    untold_.push_back(std::move(warning.text));
  }

  std::vector<std::string> take() { return std::exchange(untold_, {}); }

 private:
  std::map<std::string, std::uint64_t> times_;  // by cause
  std::vector<std::string> untold_;
};

}  // namespace moshpit
