#include "auto/sensitive_weights.hpp"

#include <algorithm>
#include <cmath>
#include <functional>
#include <iterator>

namespace moshpit {
namespace {

// Of one axis. Each costs a few bytes in every chunk that it crosses, and makes its blocks coarser.
constexpr std::size_t most_lines = 32;

// The largest second moment that does not stand out. Lines without gradients do not count.
float usual_of(std::span<const float> lines) {
  std::vector<float> used;
  std::ranges::copy_if(lines, std::back_inserter(used), [](float one) { return one > 0; });
  if (used.empty()) return 0;
  const auto usual =
      std::next(used.begin(), static_cast<std::ptrdiff_t>(std::min(most_lines, used.size() / 2)));
  std::ranges::nth_element(used, usual, std::greater());
  return *usual;
}

// A weight's error costs loss in proportion to its second moment v. If all weights move equally
// far, a factor of the fourth root of v makes the block's total least.
std::uint8_t bits_for(double times_the_usual) {
  const double bits = std::log2(std::max(1.0, times_the_usual)) / 4;
  return static_cast<std::uint8_t>(std::min<double>(bits, Magnified::most_bits));
}

void add_lines(const SecondMoments::Axis& axis, std::span<const float> lines,
               std::vector<Magnified>& all) {
  const double usual = usual_of(lines);
  const bool are_columns = axis.row_length == 1;
  for (std::size_t i = 0; usual > 0 && i < lines.size(); ++i) {
    const std::uint8_t bits = lines[i] > usual ? bits_for(lines[i] / usual) : 0;
    if (bits == 0) continue;
    all.push_back({axis.first + i * axis.row_length, are_columns ? lines.size() : 1,
                   axis.elements / lines.size(), bits});
  }
}

}  // namespace

std::vector<Magnified> sensitive_weights(const SecondMoments& moments) {
  std::vector<Magnified> all;
  for (const SecondMoments::Axis& axis : moments.axes) {
    // Longer rows have blocks of their own.
    if (axis.row_length < Rotation::block)
      add_lines(axis, moments.summary.subspan(axis.first_mean, axis.means), all);
  }
  return all;
}

}  // namespace moshpit
