// ResNetProblem, for tests: the gradient of a residual network at given flat parameters, in the
// form of Mlp (models/mlp/mlp.hpp).
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <span>
#include <vector>

#include "models/torch/resnet.hpp"
#include "models/torch/resnet_batch.hpp"
#include "moshpit/torch/module_vectors.hpp"

namespace moshpit {

class ResNetProblem {
 public:
  ResNetProblem(const ResNetOptions& options, const ImageShape& shape)
      : shape_(shape), network_(options), vectors_(ModuleVectors::of(*network_, nullptr).value()) {
    torch::set_num_threads(1);  // other tests run beside these
  }

  std::size_t size() { return vectors_.parameters().size(); }
  std::span<float> buffers() { return vectors_.buffers(); }

  std::vector<float> initial(std::uint64_t seed) {
    network_->initialise(seed);
    const auto parameters = vectors_.parameters();
    return {parameters.begin(), parameters.end()};
  }

  double loss_and_gradient(std::span<const float> parameters, const Batch& batch,
                           std::span<float> gradient) {
    std::ranges::copy(parameters, vectors_.parameters().begin());
    network_->train();
    vectors_.zero_gradients();
    const torch::Tensor loss = loss_of(network_, batch, shape_);
    loss.backward();
    std::ranges::copy(vectors_.gradients(), gradient.begin());
    return loss.item<double>();
  }

  Evaluation evaluate(std::span<const float> parameters, const Examples& examples) {
    std::ranges::copy(parameters, vectors_.parameters().begin());
    return moshpit::evaluate(network_, examples);
  }

 private:
  ImageShape shape_;
  ResNet network_;
  ModuleVectors vectors_;
};

}  // namespace moshpit
