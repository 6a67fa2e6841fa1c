#include <algorithm>
#include <cmath>
#include <optional>
#include <string>
#include <utility>

#include "base/assert.hpp"
#include "models/data/feed.hpp"
#include "models/torch/learners.hpp"
#include "models/torch/learning_module.hpp"
#include "models/torch/optimizers.hpp"
#include "models/torch/resnet_batch.hpp"

namespace moshpit {
namespace {

class ResNetLearner final : public Learner {
 public:
  ResNetLearner(std::string name, ResNet network, Dataset data, TrainingPart part,
                std::unique_ptr<torch::optim::Optimizer> optimizer, bool remembers_much,
                bool leaves_one_pixel)
      : name_(std::move(name)),
        data_(std::move(data)),
        part_(part),
        leaves_one_pixel_(leaves_one_pixel),
        network_(std::move(network)),
        module_(*network_, std::move(optimizer), remembers_much) {}

  std::string name() const override { return name_; }
  TrainedModel trained(TrainingMode mode) override { return module_.trained(mode); }

  void begin(std::uint64_t seed) override {
    network_->initialise(seed);
    feed_.emplace(data_.train, Shard(data_.train.size(), part_.peer, part_.peers, seed), seed);
  }

  void reshuffle(std::uint64_t seed) override { feed_->reshuffle(seed); }

  double work(std::size_t examples, double rate) override {
    const Batch& batch = feed_->next(examples);
    note_problem(batch.problem, batch.size() == 0);
    if (batch.size() == 0) return 0;
    // Of a single value batch normalisation has no variance, and LibTorch throws.
    network_->train(batch.size() > 1 || !leaves_one_pixel_);
    module_.begin_batch(rate);
    const torch::Tensor loss = loss_of(network_, batch, data_.shape());
    loss.backward();
    return loss.item<double>();
  }

  std::optional<Error> problem() const override { return problem_; }

  void work_alone() override {
    compute_on_the_calling_thread();
    data_.train.read_alone = data_.test.read_alone = true;
  }

  Evaluation evaluate(const GoesOn& goes_on) override {
    std::string unread;
    const Evaluation evaluation = moshpit::evaluate(network_, data_.test, goes_on, &unread);
    note_problem(unread, std::isnan(evaluation.accuracy));
    return evaluation;
  }

 private:
  void note_problem(const std::string& problem, bool nothing_read) {
    problem_.reset();
    if (problem.empty()) return;
    problem_.emplace(nothing_read ? ErrorCode::io : ErrorCode::bad_data, problem);
  }

  std::string name_;
  Dataset data_;
  TrainingPart part_;
  bool leaves_one_pixel_;  // of an image, in the network's last stage
  std::optional<Feed> feed_;
  std::optional<Error> problem_;
  ResNet network_;
  LearningModule module_;
};

bool leaves_one_pixel(const ResNetOptions& options, const ImageShape& shape) {
  const std::size_t halved = options.blocks.size() - 1 + (options.small_images ? 0 : 2);
  return std::max(shape.height, shape.width) <= std::size_t{1} << halved;
}

}  // namespace

Result<std::unique_ptr<Learner>> resnet_learner(std::string name, const ResNetOptions& options,
                                                Dataset data, TrainingPart part,
                                                const OptimizerChoice& choice) {
  MOSHPIT_ASSERT(static_cast<std::size_t>(options.channels) == data.shape().channels);
  const bool one_pixel = leaves_one_pixel(options, data.shape());
  ResNet network(options);
  auto optimizer = make_optimizer(*network, choice);
  if (!optimizer) return optimizer.error();
  std::unique_ptr<Learner> learner =
      std::make_unique<ResNetLearner>(std::move(name), std::move(network), std::move(data), part,
                                      *std::move(optimizer), choice.name != "sgd", one_pixel);
  return learner;
}

}  // namespace moshpit
