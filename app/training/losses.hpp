// Losses: those of a peer's batches, put together for whoever is told, and whether the training
// diverges. A pure machine.
#pragma once

#include <cstdint>
#include <optional>

namespace moshpit {

class Losses {
 public:
  void add(double loss);

  // A running mean over the latest batches. It leaves out single losses that are not finite.
  double recent() const { return recent_; }
  // The same, once it rests on enough batches to judge a checkpoint by.
  std::optional<double> smoothed() const;
  // Several recent losses in a row were not finite: the parameters are not worth keeping.
  bool diverge() const { return diverged_for_ > 0; }

  // Of the batches since the latest averaging step.
  std::uint64_t batches() const { return batches_; }
  double mean() const { return batches_ > 0 ? sum_ / static_cast<double>(batches_) : 0; }
  void begin_step();

 private:
  double recent_ = 0;
  std::uint64_t remembered_ = 0;    // batches in that mean
  std::uint64_t diverged_for_ = 0;  // still, in batches
  std::uint64_t bad_in_a_row_ = 0;
  std::uint64_t batches_ = 0;
  double sum_ = 0;
};

}  // namespace moshpit
