#include "lab/experiment/resnet/tiny_resnet.hpp"

#include <algorithm>
#include <cmath>
#include <numeric>
#include <utility>

#include "base/assert.hpp"
#include "base/random.hpp"
#include "models/mlp/softmax.hpp"

namespace moshpit {
namespace {

constexpr std::size_t channels = Pixel::channels;
constexpr int patch_side = 4;  // so that a patch of one colour is as long as a pixel
constexpr int blocks = 2;
constexpr int smallest_side = 4;  // what is no larger is not halved again

struct Plane {
  int height, width;

  std::size_t pixels() const { return static_cast<std::size_t>(height * width); }
  Plane strided(int stride) const {
    return {(height + stride - 1) / stride, (width + stride - 1) / stride};
  }
  // Row by row; -1 beyond the edge.
  std::int32_t at(int y, int x) const {
    return y >= 0 && y < height && x >= 0 && x < width ? y * width + x : -1;
  }
  // For each pixel of the strided plane, where its window has this tap, which is 0, 0 in the
  // middle.
  std::vector<std::int32_t> under(int stride, int down, int right) const {
    std::vector<std::int32_t> sources;
    for (int y = 0; y < height; y += stride) {
      for (int x = 0; x < width; x += stride) sources.push_back(at(y + down, x + right));
    }
    return sources;
  }
};

Joint joint(std::size_t tap, std::size_t from, std::size_t to) {
  return {static_cast<std::uint32_t>(tap), static_cast<std::uint32_t>(from),
          static_cast<std::uint32_t>(to)};
}

std::vector<Joint> three_by_three(const Plane& in, int stride) {
  std::vector<Joint> joints;
  for (int tap = 0; tap < 9; ++tap) {
    const auto sources = in.under(stride, tap / 3 - 1, tap % 3 - 1);
    for (std::size_t to = 0; to < sources.size(); ++to) {
      if (sources[to] >= 0) joints.push_back(joint(tap, sources[to], to));
    }
  }
  return joints;
}

// A tap for each colour, from its patches.
std::vector<Joint> stem(std::size_t colours, std::size_t pixels) {
  std::vector<Joint> joints;
  for (std::size_t i = 0; i < colours * pixels; ++i) {
    joints.push_back(joint(i / pixels, i, i % pixels));
  }
  return joints;
}

std::vector<Joint> each_to_each(std::size_t from, std::size_t to) {
  std::vector<Joint> joints;
  for (std::size_t i = 0; i < from * to; ++i) joints.push_back(joint(i, i % from, i / from));
  return joints;
}

std::vector<std::int32_t> patch_sources(const Plane& image) {
  std::vector<std::int32_t> all(image.strided(2).pixels() * channels);
  for (int c = 0; c < patch_side * patch_side; ++c) {
    const auto sources = image.under(2, c / patch_side - 1, c % patch_side - 1);
    for (std::size_t p = 0; p < sources.size(); ++p) all[p * channels + c] = sources[p];
  }
  return all;
}

Joints all_of(const std::vector<Joint>& joints) { return {joints.data(), joints.size()}; }

void clear(std::vector<Pixel>& pixels) { std::ranges::fill(pixels, Pixel{}); }

}  // namespace

ResNetKernels resnet_kernels() {
#if defined(MOSHPIT_MODEL_AVX2)
  if (__builtin_cpu_supports("avx2") && __builtin_cpu_supports("fma")) return resnet_kernels_avx2();
#endif
  return resnet_kernels_portable();
}

TinyResNet::TinyResNet(const ImageShape& shape, std::size_t classes, ResNetKernels kernels)
    : shape_(shape), classes_(classes), kernels_(kernels), scores_(classes) {
  MOSHPIT_ASSERT(shape.pixels() > 0 && classes > 0);
  const Plane image{static_cast<int>(shape.height), static_cast<int>(shape.width)};
  Plane plane = image.strided(2);
  patch_sources_ = patch_sources(image);
  patches_.resize(shape.channels * plane.pixels());
  add_layer(stem(shape.channels, plane.pixels()), shape.channels, plane.pixels());
  for (int block = 0; block < blocks; ++block) {
    const int stride = std::max(plane.height, plane.width) > smallest_side ? 2 : 1;
    const Plane in = std::exchange(plane, plane.strided(stride));
    const auto kept = in.under(stride, 0, 0);
    add_layer(three_by_three(in, stride), 9, plane.pixels());
    add_layer(three_by_three(plane, 1), 9, plane.pixels())
        .shortcut.assign(kept.begin(), kept.end());
  }
  const std::size_t score_pixels = (classes + channels - 1) / channels;
  add_layer(each_to_each(plane.pixels(), score_pixels), plane.pixels() * score_pixels,
            score_pixels);
  score_scale_ = 1 / std::sqrt(static_cast<float>(plane.pixels()));
  size_ = layers_.back().taps_end();
  transposed_.resize(size_);
}

TinyResNet::Layer& TinyResNet::add_layer(std::vector<Joint> joints, std::size_t taps,
                                         std::size_t pixels) {
  Layer layer;
  for (const Joint& one : joints) layer.joints_back.push_back({one.tap, one.to, one.from});
  layer.joints = std::move(joints);
  layer.taps = taps;
  layer.begin = layers_.empty() ? 0 : layers_.back().taps_end() + 2 * channels;
  layer.normalised = layer.out = layer.slopes = std::vector<Pixel>(pixels);
  return layers_.emplace_back(std::move(layer));
}

Normalisation TinyResNet::Layer::normalisation(std::span<const float> parameters) {
  return {out.size(), &parameters[taps_end()], normalised.data(), inverse_deviations};
}

std::vector<float> TinyResNet::initial(std::uint64_t seed) const {
  Random random(seed);
  std::vector<float> parameters(size_);
  for (const Layer& layer : std::span(layers_).first(layers_.size() - 1)) {
    const double deviation = std::sqrt(2.0 / static_cast<double>(layer.taps * channels));
    for (std::size_t i = layer.begin; i < layer.taps_end(); ++i) {
      parameters[i] = static_cast<float>(deviation * random.normal());
    }
    std::fill_n(&parameters[layer.taps_end()], channels, 1.0f);
  }
  return parameters;
}

// Of the examples from `first` on. Where the batch ends among them its last one stands in.
void TinyResNet::cut_patches(const Batch& batch, std::size_t first) {
  MOSHPIT_ASSERT(batch.images.size() == batch.size() * shape_.pixels());
  for (std::size_t e = 0; e < Pixel::examples; ++e) {
    const float* colour = &batch.images[std::min(first + e, batch.size() - 1) * shape_.pixels()];
    for (auto patch = patches_.begin(); patch != patches_.end();) {
      for (auto source = patch_sources_.begin(); source != patch_sources_.end(); ++patch) {
        for (float& value : patch->values[e]) {
          value = *source < 0 ? 0 : colour[*source];
          ++source;
        }
      }
      colour += shape_.height * shape_.width;
    }
  }
}

void TinyResNet::forward(std::span<const float> parameters) {
  MOSHPIT_ASSERT(parameters.size() == size_);
  for (std::size_t i = 0; i < layers_.size(); ++i) {
    Layer& layer = layers_[i];
    const Pixel* in = i == 0 ? patches_.data() : layers_[i - 1].out.data();
    clear(layer.normalised);
    kernels_.convolve(all_of(layer.joints), &parameters[layer.begin], in, layer.normalised.data());
    if (&layer == &layers_.back()) return;
    if (layer.shortcut.empty()) clear(layer.out);
    for (std::size_t p = 0; p < layer.shortcut.size(); ++p) {
      layer.out[p] = layers_[i - 2].out[layer.shortcut[p]];
    }
    kernels_.activate(layer.normalisation(parameters), layer.out.data());
  }
}

// Requires: the last layer has its slopes, and those of the others are zero.
void TinyResNet::backward(std::span<const float> parameters, std::span<float> gradient) {
  for (std::size_t i = layers_.size(); i-- > 0;) {
    Layer& layer = layers_[i];
    const bool is_last = &layer == &layers_.back();
    if (!is_last) {
      kernels_.activate_backward(layer.normalisation(parameters), layer.out.data(),
                                 layer.slopes.data(), &gradient[layer.taps_end()]);
    }
    // Nothing else has come to those yet.
    for (std::size_t p = 0; p < layer.shortcut.size(); ++p) {
      layers_[i - 2].slopes[layer.shortcut[p]] = layer.slopes[p];
    }
    const Pixel* in = i == 0 ? patches_.data() : layers_[i - 1].out.data();
    const Pixel* slopes = is_last ? layer.slopes.data() : layer.normalised.data();
    kernels_.correlate(all_of(layer.joints), in, slopes, &gradient[layer.begin]);
    if (i == 0) return;
    kernels_.convolve(all_of(layer.joints_back), &transposed_[layer.begin], slopes,
                      layers_[i - 1].slopes.data());
  }
}

void TinyResNet::transpose_taps(std::span<const float> parameters) {
  for (const Layer& layer : layers_) {
    for (std::size_t tap = layer.begin; tap < layer.taps_end(); tap += tap_size) {
      kernels_.transpose(&parameters[tap], &transposed_[tap]);
    }
  }
}

std::span<float> TinyResNet::scores_of(std::size_t example) {
  const std::vector<Pixel>& pixels = layers_.back().normalised;
  for (std::size_t c = 0; c < classes_; ++c) {
    scores_[c] = score_scale_ * pixels[c / channels].values[example][c % channels];
  }
  return scores_;
}

double TinyResNet::loss_and_gradient(std::span<const float> parameters, const Batch& batch,
                                     std::span<float> gradient) {
  MOSHPIT_ASSERT(batch.size() > 0 && parameters.size() == size_ && gradient.size() == size_);
  std::ranges::fill(gradient, 0.0f);
  transpose_taps(parameters);
  const float share = 1.0f / static_cast<float>(batch.size());
  double loss = 0;
  for (std::size_t first = 0; first < batch.size(); first += Pixel::examples) {
    cut_patches(batch, first);
    forward(parameters);
    for (Layer& layer : layers_) clear(layer.slopes);
    std::vector<Pixel>& slopes = layers_.back().slopes;
    for (std::size_t e = 0; e < std::min(Pixel::examples, batch.size() - first); ++e) {
      const std::span<float> scores = scores_of(e);
      loss += softmax_loss_and_slope(scores, batch.labels[first + e], score_scale_ * share);
      for (std::size_t c = 0; c < classes_; ++c) {
        slopes[c / channels].values[e][c % channels] = scores[c];
      }
    }
    backward(parameters, gradient);
  }
  return loss / static_cast<double>(batch.size());
}

Evaluation TinyResNet::evaluate(std::span<const float> parameters, const Examples& examples) {
  MOSHPIT_ASSERT(examples.files.empty());
  std::vector<std::uint32_t> all(examples.size());
  std::iota(all.begin(), all.end(), std::uint32_t{0});
  Batch batch;
  Evaluation sum;
  for (std::size_t first = 0; first < all.size(); first += Pixel::examples) {
    const std::size_t count = std::min(Pixel::examples, all.size() - first);
    gather(examples, std::span(all).subspan(first, count), batch);
    cut_patches(batch, 0);
    forward(parameters);
    for (std::size_t e = 0; e < count; ++e) {
      const std::span<float> scores = scores_of(e);
      sum.accuracy += std::ranges::max_element(scores) - scores.begin() == batch.labels[e];
      sum.loss += softmax_loss(scores, batch.labels[e]);
    }
  }
  const auto count = static_cast<double>(std::max<std::size_t>(all.size(), 1));
  return {sum.loss / count, sum.accuracy / count};
}

}  // namespace moshpit
