// Compiled once for each variant, which RESNET_KERNELS names.
#include "lab/experiment/resnet/resnet_kernels.hpp"

#include <Eigen/Core>

namespace moshpit {
namespace {

using Channels = Eigen::Array<float, Pixel::channels, 1>;
using View = Eigen::Map<Channels>;
using ConstView = Eigen::Map<const Channels>;

constexpr std::size_t channels = Pixel::channels;
constexpr float least_variance = 1e-5f;  // as PyTorch's

// Four columns of channels that stay in registers while products are added to them. Eigen's product
// of matrices packs them first, which takes longer than to multiply such small ones.
class Sums {
 public:
  explicit Sums(float* columns)
      : home_(columns),
        a_(ConstView(columns)),
        b_(ConstView(columns + channels)),
        c_(ConstView(columns + 2 * channels)),
        d_(ConstView(columns + 3 * channels)) {}
  ~Sums() {
    View{home_} = a_;
    View{home_ + channels} = b_;
    View{home_ + 2 * channels} = c_;
    View{home_ + 3 * channels} = d_;
  }

  // The column times each of four factors, which lie `stride` apart.
  EIGEN_ALWAYS_INLINE void add(const float* column, const float* factors, std::size_t stride) {
    const Channels values = ConstView(column);
    a_ += values * factors[0];
    b_ += values * factors[stride];
    c_ += values * factors[2 * stride];
    d_ += values * factors[3 * stride];
  }

 private:
  float* home_;
  Channels a_, b_, c_, d_;
};

void convolve(Joints joints, const float* taps, const Pixel* from, Pixel* to) {
  for (std::size_t i = 0; i < joints.count; ++i) {
    const Joint& joint = joints.first[i];
    const float* tap = taps + joint.tap * tap_size;
    Sums sums(to[joint.to].values[0]);
#pragma GCC unroll 16
    for (std::size_t c = 0; c < channels; ++c) {
      sums.add(tap + c * channels, &from[joint.from].values[0][c], channels);
    }
  }
}

// Joints of one tap that follow each other are summed up together.
void correlate(Joints joints, const Pixel* from, const Pixel* to, float* taps) {
  for (std::size_t begin = 0, end = 0; begin < joints.count; begin = end) {
    const std::uint32_t tap = joints.first[begin].tap;
    while (end < joints.count && joints.first[end].tap == tap) ++end;
    for (std::size_t c = 0; c < channels; c += 4) {
      Sums sums(taps + tap * tap_size + c * channels);
      for (const Joint* joint = joints.first + begin; joint != joints.first + end; ++joint) {
        for (std::size_t e = 0; e < Pixel::examples; ++e) {
          sums.add(to[joint->to].values[e], &from[joint->from].values[e][c], 1);
        }
      }
    }
  }
}

void transpose(const float* tap, float* transposed) {
  using Tap = Eigen::Matrix<float, channels, channels>;
  Eigen::Map<Tap> copy(transposed);
  copy = Eigen::Map<const Tap>(tap);
  copy.transposeInPlace();  // which moves whole vectors, unlike transpose()
}

void activate(const Normalisation& norm, Pixel* out) {
  const Channels scale = ConstView(norm.scale_and_shift);
  const Channels shift = ConstView(norm.scale_and_shift + channels);
  const auto count = static_cast<float>(norm.pixels * channels);
  for (std::size_t e = 0; e < Pixel::examples; ++e) {
    const auto at = [&](std::size_t p) { return View(norm.normalised[p].values[e]); };
    Channels sum = Channels::Zero();
    for (std::size_t p = 0; p < norm.pixels; ++p) sum += at(p);
    const float mean = sum.sum() / count;
    Channels squares = Channels::Zero();
    for (std::size_t p = 0; p < norm.pixels; ++p) squares += (at(p) - mean).square();
    const float inverse = 1 / Eigen::numext::sqrt(squares.sum() / count + least_variance);
    norm.inverse_deviations[e] = inverse;
    for (std::size_t p = 0; p < norm.pixels; ++p) {
      at(p) = (at(p) - mean) * inverse;
      View sum_of_both(out[p].values[e]);
      sum_of_both = (sum_of_both + at(p) * scale + shift).max(0.0f);
    }
  }
}

void activate_backward(const Normalisation& norm, const Pixel* out, Pixel* slopes,
                       float* gradient) {
  const Channels scale = ConstView(norm.scale_and_shift);
  const auto count = static_cast<float>(norm.pixels * channels);
  for (std::size_t e = 0; e < Pixel::examples; ++e) {
    Channels by_scale = Channels::Zero();
    Channels by_shift = Channels::Zero();
    for (std::size_t p = 0; p < norm.pixels; ++p) {
      View slope(slopes[p].values[e]);
      // 1 where ReLU let something through, and else 0: Eigen's select() takes one value at a time.
      slope *= (ConstView(out[p].values[e]) * 1e30f).min(1.0f);
      by_scale += slope * ConstView(norm.normalised[p].values[e]);
      by_shift += slope;
    }
    View{gradient} += by_scale;
    View{gradient + channels} += by_shift;
    const float by_mean = (by_shift * scale).sum() / count;
    const float by_variance = (by_scale * scale).sum() / count;
    for (std::size_t p = 0; p < norm.pixels; ++p) {
      View value(norm.normalised[p].values[e]);
      value = (View(slopes[p].values[e]) * scale - by_mean - value * by_variance) *
              norm.inverse_deviations[e];
    }
  }
}

}  // namespace

ResNetKernels RESNET_KERNELS() {
  return {convolve, correlate, transpose, activate, activate_backward};
}

}  // namespace moshpit
