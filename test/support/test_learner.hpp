// For tests: a learner of one number, whose examples are whatever a test does with them.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <utility>
#include <vector>

#include "models/mlp/learner.hpp"

namespace moshpit {

class OneNumber final : public Learner {
 public:
  explicit OneNumber(
      std::function<void()> example, std::function<void()> beginning = [] {})
      : example_(std::move(example)), beginning_(std::move(beginning)) {}

  std::string name() const override { return "one number"; }
  TrainedModel trained(TrainingMode) override {
    TrainedModel trained;
    trained.parameters = parameters_;
    trained.gradients = gradients_;
    trained.optimizer_step = [] {};
    return trained;
  }
  void begin(std::uint64_t) override { beginning_(); }
  void reshuffle(std::uint64_t) override {}
  double work(std::size_t, double) override { return example_(), loss; }
  Evaluation evaluate(const GoesOn&) override { return {}; }

  double loss = 0;  // of each example

 private:
  std::function<void()> example_;
  std::function<void()> beginning_;
  std::vector<float> parameters_{0};
  std::vector<float> gradients_{0};
};

}  // namespace moshpit
