#include "base/norms.hpp"

#include <algorithm>
#include <cmath>
#include <numeric>

#include "base/assert.hpp"
#include "base/random.hpp"
#include "base/wide_vectors.hpp"

namespace moshpit {
namespace {

constexpr std::size_t lanes = Sketch().size();

// Term i goes into lane i % 8. The lanes are independent, so the compiler can vectorise the loop.
template <class Term>
Sketch sums_by_lane(std::size_t size, Term term) {
  const std::size_t whole = size - size % lanes;
  Sketch total = with_wide_vectors([=] {
    Sketch sums{};
    for (std::size_t i = 0; i < whole; i += lanes) {
      for (std::size_t lane = 0; lane < lanes; ++lane) sums[lane] += term(i + lane);
    }
    return sums;
  });
  for (std::size_t i = whole; i < size; ++i) total[i - whole] += term(i);
  return total;
}

template <class Element>
double root_of_squares(std::size_t size, Element element) {
  const Sketch sums = sums_by_lane(size, [&](std::size_t i) {
    const double value = element(i);
    return value * value;
  });
  return std::sqrt(std::accumulate(sums.begin(), sums.end(), 0.0));
}

}  // namespace

double norm_of(std::span<const float> values) {
  return root_of_squares(values.size(), [&](std::size_t i) { return values[i]; });
}

double distance_between(std::span<const float> one, std::span<const float> other) {
  MOSHPIT_ASSERT(one.size() == other.size());
  return root_of_squares(one.size(), [&](std::size_t i) { return double{one[i]} - other[i]; });
}

double quick_dot(std::span<const float> one, std::span<const float> other) {
  constexpr std::size_t chains = 4;  // of additions that wait for each other
  const std::size_t whole = one.size() - one.size() % (chains * lanes);
  double total = with_wide_vectors([=] {
    std::array<EightFloats, chains> sums{};
    for (std::size_t first = 0; first < whole; first += chains * lanes) {
#pragma GCC unroll 4
      for (std::size_t i = 0; i < chains; ++i) {
        sums[i] += *eight_at(&one[first + i * lanes]) * *eight_at(&other[first + i * lanes]);
      }
    }
    return sum_of_lanes((sums[0] + sums[1]) + (sums[2] + sums[3]));
  });
  const std::size_t done = std::isfinite(total) ? whole : 0;
  if (done == 0) total = 0;
  for (std::size_t i = done; i < one.size(); ++i) total += double{one[i]} * other[i];
  return total;
}

// A count sketch: each value is added to one lane with a pseudo-random factor of mean 0 and
// variance 1. The factors of a block repeat, with another sign for each block and lane, so that
// they stay in the cache. They are not just 1 and -1, because equal differences could then cancel
// exactly.
Sketcher::Sketcher(std::size_t length) {
  for (double& factor : std::span(factors_).first(std::min(block_size, length))) {
    const double size = 0.7 + 0.57 * random_.unit();
    factor = random_.chance(0.5) ? size : -size;
  }
}

void Sketcher::add(std::span<const float> values) {
  for (std::size_t begin = 0; begin < values.size(); begin += block_size) {
    add_sums(sums_of(values.subspan(begin, std::min(block_size, values.size() - begin))));
  }
}

Sketch Sketcher::sums_of(std::span<const float> block) const {
  return sums_by_lane(block.size(), [&](std::size_t i) { return factors_[i] * block[i]; });
}

void Sketcher::add_sums(const Sketch& sums) {
  constexpr std::array sign_of{1.0, -1.0};  // a branch on a random bit is slow
  const std::uint64_t signs = random_.next();
  for (std::size_t lane = 0; lane < lanes; ++lane) {
    sketch_[lane] += sign_of[signs >> lane & 1U] * sums[lane];
  }
}

Sketch sketch_of(std::span<const float> values) {
  Sketcher sketcher(values.size());
  sketcher.add(values);
  return sketcher.sketch();
}

double distance_between(const Sketch& one, const Sketch& other) {
  return root_of_squares(lanes, [&](std::size_t i) { return one[i] - other[i]; });
}

double allowed_by(const Magnitude& reference, double scale) {
  return reference.norm * std::max(1.0, scale / reference.scale);
}

}  // namespace moshpit
