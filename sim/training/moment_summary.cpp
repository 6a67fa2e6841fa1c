#include "sim/training/moment_summary.hpp"

#include <algorithm>
#include <numeric>
#include <utility>

namespace moshpit::sim {
namespace {

// The mean is some steps old, so it is compared with what was given. No factor goes beyond it.
double factor_towards(double mean, double given, double now) {
  if (mean <= 0 || now <= 0) return 1;
  if (given <= 0) return std::max(1.0, mean / now);
  return std::clamp(mean / given, std::min(1.0, mean / now), std::max(1.0, mean / now));
}

template <class Number>
double mean_of_part(const Number* first, std::size_t count) {
  return std::accumulate(first, first + count, 0.0) / static_cast<double>(count);
}

}  // namespace

std::vector<double> MomentSummary::summary_of(std::span<const float> moments,
                                              double correction) const {
  std::vector<double> summary;
  for (const auto& [first, rows, columns] : matrices_) {
    std::vector<double> of_columns(columns);
    for (std::size_t row = 0; row < rows; ++row) {
      const float* const values = &moments[first + row * columns];
      summary.push_back(mean_of_part(values, columns) / correction);
      for (std::size_t i = 0; i < columns; ++i) of_columns[i] += values[i];
    }
    for (const double sum : of_columns)
      summary.push_back(sum / static_cast<double>(rows) / correction);
  }
  return summary;
}

void MomentSummary::read(std::span<const float> moments, double correction,
                         std::span<float> summary) {
  given_ = summary_of(moments, correction);
  std::ranges::transform(given_, summary.begin(),
                         [](double one) { return static_cast<float>(one); });
}

void MomentSummary::write(std::span<const float> mean, double correction,
                          std::span<float> moments) {
  const std::vector<double> now = summary_of(moments, correction);
  const std::vector<double> given = given_.empty() ? now : std::exchange(given_, {});
  std::size_t at = 0;
  for (const auto& [first, rows, columns] : matrices_) {
    const double scale = mean_of_part(&mean[at], rows);
    const double given_scale = mean_of_part(&given[at], rows);
    std::vector<double> of_columns;
    for (std::size_t i = at + rows; scale > 0 && i < at + rows + columns; ++i)
      of_columns.push_back(factor_towards(mean[i] / scale * given_scale, given[i], now[i]));
    for (std::size_t row = 0; row < rows; ++row) {
      const double of_row = factor_towards(mean[at + row], given[at + row], now[at + row]);
      for (std::size_t i = 0; i < of_columns.size(); ++i) {
        float& value = moments[first + row * columns + i];
        const double shared = mean[at + row] / scale * mean[at + rows + i] * correction;
        value = static_cast<float>(now[at + row] > 0 ? value * of_row * of_columns[i] : shared);
      }
    }
    at += rows + columns;
  }
}

}  // namespace moshpit::sim
