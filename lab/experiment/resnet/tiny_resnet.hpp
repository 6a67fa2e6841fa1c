// TinyResNet: a residual network (He et al. 2015, arXiv 1512.03385) that is small enough to be
// trained by 81 simulated devices, hundreds of times (docs/results/training.md). A stem of 4 x 4
// with stride 2, two basic blocks of 3 x 3 with shortcuts that have no parameters, 16 channels
// throughout, and a linear layer to the classes; trained on softmax cross-entropy. Examples are
// normalised each by itself, so that the gradient of a batch is the sum of those of its parts, and
// nothing but the parameters is to be averaged. It owns scratch memory only; use one on one thread
// at a time.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <vector>

#include "lab/experiment/resnet/resnet_kernels.hpp"
#include "models/data/dataset.hpp"
#include "models/mlp/evaluation.hpp"

namespace moshpit {

class TinyResNet {
 public:
  // Requires: no side of the shape is 0, nor are the classes.
  TinyResNet(const ImageShape& shape, std::size_t classes,
             ResNetKernels kernels = resnet_kernels());

  // How many parameters there are.
  std::size_t size() const { return size_; }

  // Taps normal with variance 2 / fan-in, scales 1, shifts 0; the last layer 0. The same seed gives
  // the same bytes on every machine.
  std::vector<float> initial(std::uint64_t seed) const;

  // The mean loss of the batch; `gradient` becomes its slope. Requires: both spans have size()
  // elements, batch not empty, images of the shape, labels < classes.
  double loss_and_gradient(std::span<const float> parameters, const Batch& batch,
                           std::span<float> gradient);

  // Over all examples; zeros if there are none. Requires: as above; they are held, not files.
  Evaluation evaluate(std::span<const float> parameters, const Examples& examples);

 private:
  // A convolution and, unless it is the last one, normalisation, shortcut and ReLU.
  struct Layer {
    std::vector<Joint> joints, joints_back;
    std::size_t taps = 0;
    std::size_t begin = 0;  // of its parameters: taps, scales, shifts
    // For each pixel that of two layers before which is added to it. Empty: there is no shortcut.
    std::vector<std::uint32_t> shortcut;
    std::vector<Pixel> normalised, out, slopes;
    float inverse_deviations[Pixel::examples] = {};

    std::size_t taps_end() const { return begin + taps * tap_size; }
    Normalisation normalisation(std::span<const float> parameters);
  };

  Layer& add_layer(std::vector<Joint> joints, std::size_t taps, std::size_t pixels);
  void cut_patches(const Batch& batch, std::size_t first);
  void forward(std::span<const float> parameters);
  void backward(std::span<const float> parameters, std::span<float> gradient);
  void transpose_taps(std::span<const float> parameters);
  std::span<float> scores_of(std::size_t example);

  ImageShape shape_;
  std::size_t classes_;
  ResNetKernels kernels_;
  std::vector<std::int32_t> patch_sources_;  // for each channel of each patch; -1: beyond the edge
  std::vector<Pixel> patches_;
  std::vector<Layer> layers_;
  std::vector<float> transposed_;  // as the parameters
  std::vector<float> scores_;
  // The last layer sums over all pixels: without this the best rate would hang on their number.
  float score_scale_ = 1;
  std::size_t size_ = 0;
};

}  // namespace moshpit
