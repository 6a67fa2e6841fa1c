// The loops of the TinyResNet, compiled for two sets of instructions as those of the Mlp are, and
// for the same reason with plain data only (mlp_kernels.hpp).
#pragma once

#include <cstddef>
#include <cstdint>

namespace moshpit {

// A pixel of a layer, of as many examples as fill the registers of AVX2 halfway.
struct alignas(64) Pixel {
  static constexpr std::size_t examples = 4;
  static constexpr std::size_t channels = 16;
  float values[examples][channels];
};

// Floats of a tap, which is a matrix from channels to channels, column by column.
constexpr std::size_t tap_size = Pixel::channels * Pixel::channels;

// Whatever is linear in this network is a list of these: to pixel `to` of a layer adds what a tap
// makes of pixel `from` of the layer before. Padding has none, and costs nothing.
struct Joint {
  std::uint32_t tap, from, to;
};

struct Joints {
  const Joint* first;
  std::size_t count;
};

// Each example is brought to mean 0 and variance 1 over all pixels and channels of a layer, and
// then each channel is scaled and shifted (Wu and He 2018, "Group Normalization", with one group).
struct Normalisation {
  std::size_t pixels;
  const float* scale_and_shift;  // of each channel, one after the other
  Pixel* normalised;             // of mean 0 and variance 1
  float* inverse_deviations;     // of each example
};

struct ResNetKernels {
  // to[joint.to] += taps[joint.tap] from[joint.from]
  void (*convolve)(Joints joints, const float* taps, const Pixel* from, Pixel* to);
  // taps[joint.tap] += to[joint.to] from[joint.from]^T: the slope by the taps, from that by `to`.
  void (*correlate)(Joints joints, const Pixel* from, const Pixel* to, float* taps);
  void (*transpose)(const float* tap, float* transposed);
  // Normalises `norm.normalised` in place; `out`, which holds the shortcut, becomes ReLU of the
  // sum.
  void (*activate)(const Normalisation& norm, Pixel* out);
  // `slopes` are by `out` and become those by the shortcut; `norm.normalised` becomes the slopes by
  // what it was made of, and those by scale and shift are added to `gradient`.
  void (*activate_backward)(const Normalisation& norm, const Pixel* out, Pixel* slopes,
                            float* gradient);
};

ResNetKernels resnet_kernels_portable();
ResNetKernels resnet_kernels_avx2();  // Requires: a processor with AVX2 and FMA.

// The faster of those that this processor can run.
ResNetKernels resnet_kernels();

}  // namespace moshpit
