// For tests of Training: a peer whose only parameter counts its optimizer's steps.
#pragma once

#include <algorithm>
#include <fmt/format.h>
#include <vector>

#include "test/support/training_test_model.hpp"

namespace moshpit {

class CountingPeer {
 public:
  static constexpr double samples_of_a_period = 4 * 8;

  // The outer optimizer only adds the mean change, so that all modes count.
  static RunPlan plan(TrainingMode mode) {
    RunPlan plan;
    plan.mode = mode;
    plan.elements = 2;
    plan.changes = mode == TrainingMode::moshpit_sgd ? 0 : 1;
    plan.overlap = 0;
    plan.outer_rate = 1;
    plan.outer_momentum = 0;
    return plan;
  }

  explicit CountingPeer(const RunPlan& plan,
                        Training::Standing standing = Training::Standing::level)
      : training(plan, trained(), 0, standing, Time{}) {}
  explicit CountingPeer(TrainingMode mode, Training::Standing standing = Training::Standing::level)
      : CountingPeer(plan(mode), standing) {}
  CountingPeer(const CountingPeer&) = delete;
  CountingPeer& operator=(const CountingPeer&) = delete;

  void add_batch() {
    given_gradient_ = gradient;
    training.add_batch(8);
  }

  StepRequest work_and_begin(std::uint64_t newest_step = 0) {
    for (int i = 0; i < batches; ++i) add_batch();
    return training.begin({newest_step});
  }

  // Without local work that is in no average yet.
  float count() { return training.state().front(); }

  int batches = 4;  // of a period
  float gradient = 1;
  float learning_rate = 1;
  float second_moment = 0;

 private:
  TrainedModel trained() {
    const auto step = [this] {
      parameter_ += learning_rate * given_gradient_;
      second_moment = std::max(second_moment, 1.0F);
    };
    TrainedModel model{{&parameter_, 1}, {&given_gradient_, 1}, {}, {&second_moment, 1}, step};
    model.optimizer_settings = [this] { return fmt::format("lr={}", learning_rate); };
    return model;
  }

  float parameter_ = 0;
  float given_gradient_ = 0;

 public:
  Training training;  // last, because it reads the members above when it is made
};

// So many steps in which these peers form one group, at the step of the furthest one.
inline void step_all(const std::vector<CountingPeer*>& peers, int steps) {
  for (int i = 0; i < steps; ++i) {
    std::uint64_t step = 0;
    for (const CountingPeer* peer : peers) step = std::max(step, peer->training.steps_begun() + 1);
    std::vector<StepRequest> requests;
    requests.reserve(peers.size());
    for (CountingPeer* peer : peers) requests.push_back(peer->work_and_begin(step));
    const std::vector<StepOutcome> outcomes = average(requests);
    for (std::size_t k = 0; k < peers.size(); ++k) peers[k]->training.settle(outcomes[k]);
  }
}

}  // namespace moshpit
