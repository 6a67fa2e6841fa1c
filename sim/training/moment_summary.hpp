// MomentSummary: the means of the rows and columns of Adam's second moments, which simulated peers
// share as those of the Python package do (python/moshpit/_state/second_moments.py). One thread.
#pragma once

#include <cstddef>
#include <span>
#include <utility>
#include <vector>

namespace moshpit::sim {

class MomentSummary {
 public:
  struct Matrix {
    std::size_t first = 0;  // in the moments
    std::size_t rows = 0;
    std::size_t columns = 0;
  };

  explicit MomentSummary(std::vector<Matrix> matrices) : matrices_(std::move(matrices)) {}

  // Both use the front of the summary. `correction` is Adam's for the moments' bias.
  void read(std::span<const float> moments, double correction, std::span<float> summary);
  // Scales each row and column by the mean over what was read. Empty rows become the mean's.
  void write(std::span<const float> mean, double correction, std::span<float> moments);

 private:
  std::vector<double> summary_of(std::span<const float> moments, double correction) const;

  std::vector<Matrix> matrices_;
  std::vector<double> given_;  // the latest read, until its mean is written
};

}  // namespace moshpit::sim
