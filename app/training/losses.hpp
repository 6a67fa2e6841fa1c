// Losses: those of a peer's batches, put together for whoever is told, and whether the training
// diverges. A pure machine.
#pragma once

#include <cstdint>

namespace moshpit {

class Losses {
 public:
  void add(double loss);

  // A running mean over the latest batches.
  double recent() const { return recent_; }
  // One of the latest was no number: parameters of now would take the place of what is good.
  bool diverge() const { return diverged_for_ > 0; }

  // Of the batches since the latest averaging step.
  std::uint64_t batches() const { return batches_; }
  double mean() const { return batches_ > 0 ? sum_ / static_cast<double>(batches_) : 0; }
  void begin_step();

 private:
  double recent_ = 0;
  std::uint64_t remembered_ = 0;    // batches in that mean
  std::uint64_t diverged_for_ = 0;  // still, in batches
  std::uint64_t batches_ = 0;
  double sum_ = 0;
};

}  // namespace moshpit
