#include "auto/pass_kernels.hpp"

#include <algorithm>
#include <cmath>

#include "base/norms.hpp"
#include "base/wide_vectors.hpp"
#include "codec/look_ahead.hpp"

namespace moshpit {
namespace {

constexpr std::size_t cache_line = 16;  // floats

// The loops fetch the next stretch a line at a time, because a burst of requests would stall them.
[[gnu::always_inline]] inline void fetch_next(const float* values) {
  look_ahead(values, sizeof(StretchValues));
}

// Whole cache lines of each.
struct MeanOperands {
  float* weights;
  const float* anchor;
  const float* moved;
  float* pulled;
  std::size_t size;
};

// The share of the sent change that still lies between the former anchor and the weights.
float share_not_undone(MeanOperands in, double mean_pull) {
  if (mean_pull == 0) return 1;
  EightFloats products{};
  EightFloats squares{};
  for (std::size_t line = 0; line < in.size; line += cache_line) {
    for (const std::size_t i : {line, line + 8}) {
      const EightFloats back =
          *eight_at(in.anchor + i) - *eight_at(in.weights + i) - *eight_at(in.moved + i);
      products += back * *eight_at(in.pulled + i);
      squares += *eight_at(in.pulled + i) * *eight_at(in.pulled + i);
    }
  }
  const double share = mean_pull * sum_of_lanes(products) / sum_of_lanes(squares);
  return std::isnan(share) ? 1 : static_cast<float>(std::clamp(share, 0.0, 1.0));
}

void apply_to_lines(const Pass& pass, MeanOperands operands) {
  with_wide_vectors([&] {
    const MeanOperands in = operands;
    const float share = share_not_undone(in, pass.mean_pull);
    const auto beyond = static_cast<float>(pass.beyond + share * pass.beyond_per_share);
    for (std::size_t line = 0; line < in.size; line += cache_line) {
      fetch_next(in.weights + line);
      for (const std::size_t i : {line, line + 8}) {
        const EightFloats rest =
            share * *eight_at(in.pulled + i) + beyond * *eight_at(in.moved + i);
        *eight_at(in.weights + i) += *eight_at(in.moved + i) + rest;
        *eight_at(in.pulled + i) = rest;
      }
    }
  });
}

StretchValues filled_up(const float* values, std::size_t size) {
  StretchValues copy{};
  std::copy_n(values, size, copy.begin());
  return copy;
}

}  // namespace

void apply_means(const Pass& pass, std::size_t first, std::span<float> weights,
                 UnpackedMeans& room) {
  const std::size_t size = weights.size();
  const float* const anchor = &pass.anchor[first];
  if (const float* const base = &pass.base[first]; base != anchor) {
    for (std::size_t i = 0; i < size; ++i) room.means[i] += anchor[i] - base[i];
  }
  if (size % cache_line == 0) {
    return apply_to_lines(pass,
                          {weights.data(), anchor, room.means.data(), room.pulled.data(), size});
  }
  StretchValues own = filled_up(weights.data(), size);
  room = {filled_up(room.means.data(), size), filled_up(room.pulled.data(), size)};
  apply_to_lines(pass, {own.data(), filled_up(anchor, size).data(), room.means.data(),
                        room.pulled.data(), own.size()});
  std::copy_n(own.begin(), size, weights.begin());
}

double read_change(std::span<const float> weights, const float* anchor, StretchValues& change) {
  const std::size_t whole = weights.size() - weights.size() % cache_line;
  const float squares =
      with_wide_vectors([whole, anchor, own = weights.data(), out = change.data()] {
        EightFloats sums{};
        for (std::size_t i = 0; i < whole; i += cache_line) {
          fetch_next(anchor + i);
          const EightFloats low = *eight_at(own + i) - *eight_at(anchor + i);
          const EightFloats high = *eight_at(own + i + 8) - *eight_at(anchor + i + 8);
          *eight_at(out + i) = low;
          *eight_at(out + i + 8) = high;
          sums += low * low + high * high;
        }
        return sum_of_lanes(sums);
      });
  if (whole == weights.size() && std::isfinite(squares)) return squares;
  for (std::size_t i = whole; i < weights.size(); ++i) change[i] = weights[i] - anchor[i];
  const std::span<const float> all(change.data(), weights.size());
  return quick_dot(all, all);
}

}  // namespace moshpit
