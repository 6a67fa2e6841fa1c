#include "models/torch/resnet_batch.hpp"

#include <algorithm>
#include <limits>

#include "base/assert.hpp"

namespace moshpit {
namespace {

constexpr Evaluation no_numbers{std::numeric_limits<double>::quiet_NaN(),
                                std::numeric_limits<double>::quiet_NaN()};

// Images evaluated at once: 250 of 28 x 28, and so few large ones that their activations need no
// more than some hundred megabytes.
std::size_t evaluated_at_once(const ImageShape& shape) {
  constexpr std::size_t pixels = 250 * 32 * 32;
  return std::clamp<std::size_t>(pixels / (shape.height * shape.width), 8, 250);
}

// Neighbours are of one class: a batch has some of all, and is unreadable as a whole only if the
// disk is.
std::vector<std::uint32_t> every(std::size_t step, std::size_t first, std::size_t examples) {
  std::vector<std::uint32_t> chosen;
  for (std::size_t i = first; i < examples; i += step) {
    chosen.push_back(static_cast<std::uint32_t>(i));
  }
  return chosen;
}

torch::Tensor images_of(const Batch& batch, const ImageShape& shape) {
  MOSHPIT_ASSERT(batch.images.size() == batch.size() * shape.pixels());
  const auto side = [](std::size_t length) { return static_cast<std::int64_t>(length); };
  // Only read: LibTorch has no view of what is const.
  return torch::from_blob(
      const_cast<float*>(batch.images.data()),
      {side(batch.size()), side(shape.channels), side(shape.height), side(shape.width)});
}

torch::Tensor labels_of(const Batch& batch) {
  torch::Tensor labels = torch::empty({static_cast<std::int64_t>(batch.size())}, torch::kInt64);
  std::copy(batch.labels.begin(), batch.labels.end(), labels.data_ptr<std::int64_t>());
  return labels;
}

void add(ResNet& network, const Batch& batch, const ImageShape& shape, Evaluation& sum) {
  const torch::Tensor scores = network->forward(images_of(batch, shape));
  const torch::Tensor labels = labels_of(batch);
  const auto each = torch::nn::functional::CrossEntropyFuncOptions().reduction(torch::kSum);
  sum.loss += torch::nn::functional::cross_entropy(scores, labels, each).item<double>();
  sum.accuracy += scores.argmax(1).eq(labels).sum().item<double>();
}

}  // namespace

torch::Tensor loss_of(ResNet& network, const Batch& batch, const ImageShape& shape) {
  const torch::Tensor scores = network->forward(images_of(batch, shape));
  return torch::nn::functional::cross_entropy(scores, labels_of(batch));
}

Evaluation evaluate(ResNet& network, const Examples& examples, const GoesOn& goes_on,
                    std::string* problem) {
  network->eval();
  torch::NoGradGuard untracked;
  if (examples.size() == 0) return {};
  Batch batch;
  Evaluation sum;
  std::size_t seen = 0;
  const std::size_t at_once = evaluated_at_once(examples.shape);
  const std::size_t batches = (examples.size() + at_once - 1) / at_once;
  for (std::size_t first = 0; first < batches; ++first) {
    gather(examples, every(batches, first, examples.size()), batch);
    if (problem && !batch.problem.empty()) *problem = batch.problem;
    if (batch.size() == 0) return no_numbers;
    add(network, batch, examples.shape, sum);
    seen += batch.size();
    if (!goes_on()) break;
  }
  const auto count = static_cast<double>(seen);
  return {sum.loss / count, sum.accuracy / count};
}

}  // namespace moshpit
