// Euclidean norms and sketches of long vectors. They are summed in double precision and in a fixed
// order, so they are finite if the values are, and equal on all machines. Pure.
#pragma once

#include <array>
#include <cstddef>
#include <span>

#include "base/provenance.hpp"
#include "base/random.hpp"

namespace moshpit {

double norm_of(std::span<const float> values);
// Requires: equal lengths.
double distance_between(std::span<const float> one, std::span<const float> other);
// The inner product of some thousand values. It is summed in single precision unless that
// overflows, so products below 1e-45 count as zero. Requires: equal lengths.
double quick_dot(std::span<const float> one, std::span<const float> other);

// Sketches a vector piece by piece, while another pass has each piece in the cache.
class Sketcher {
 public:
  // All pieces but the last are multiples of this.
  static constexpr std::size_t block_size = 1024;

  explicit Sketcher(std::size_t length);
  void add(std::span<const float> values);
  // add() for one block, in two parts, of which any thread may do the first.
  Sketch sums_of(std::span<const float> block) const;
  void add_sums(const Sketch& sums);
  const Sketch& sketch() const { return sketch_; }

 private:
  Random random_{1};
  std::array<double, block_size> factors_{};
  Sketch sketch_{};
};

Sketch sketch_of(std::span<const float> values);
double distance_between(const Sketch& one, const Sketch& other);

// The largest norm that a healthy vector of this scale has, if `reference` is healthy.
double allowed_by(const Magnitude& reference, double scale);

}  // namespace moshpit
