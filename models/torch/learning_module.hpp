// LearningModule: a module, its optimizer and both as flat vectors: what the learners of LibTorch
// have in common. One thread.
#pragma once

#include <memory>
#include <string>
#include <torch/torch.h>
#include <utility>

#include "models/torch/learners.hpp"
#include "moshpit/torch/module_vectors.hpp"
#include "moshpit/trained_model.hpp"

namespace moshpit {

class LearningModule {
 public:
  // `module` outlives this.
  LearningModule(torch::nn::Module& module, std::unique_ptr<torch::optim::Optimizer> optimizer,
                 bool remembers_much)
      : optimizer_(std::move(optimizer)),
        vectors_(ModuleVectors::of(module, optimizer_.get()).value()),
        remembers_much_(remembers_much) {}

  // The moments of Adam and LAMB are averaged with the parameters; the momentum of SGD forgets in a
  // few steps, and local steps go on with each peer's own.
  TrainedModel trained(TrainingMode mode) {
    const bool local = mode == TrainingMode::moshpit_sgd && !remembers_much_;
    return local ? with_own_momentum(vectors_.trained()) : vectors_.trained();
  }

  // Before the gradients are computed, which happens in the module.
  void begin_batch(double rate) {
    vectors_.set_learning_rate(rate);
    vectors_.zero_gradients();
  }

 private:
  // Also after a Trainer has arranged the model for a run or an old checkpoint.
  static TrainedModel with_own_momentum(TrainedModel model) {
    model.own_memory = std::exchange(model.optimizer_state, {});
    model.arranged_as = [arrange = model.arranged_as](const std::string& layout) {
      Result<TrainedModel> arranged = arrange(layout);
      if (arranged) *arranged = with_own_momentum(*std::move(arranged));
      return arranged;
    };
    return model;
  }

  std::unique_ptr<torch::optim::Optimizer> optimizer_;
  ModuleVectors vectors_;
  bool remembers_much_;
};

}  // namespace moshpit
