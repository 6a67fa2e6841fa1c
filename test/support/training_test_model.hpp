// For tests: a least-squares model with an optimizer that has a memory, and an averaging step as it
// is when nobody fails.
#pragma once

#include <algorithm>
#include <cmath>
#include <cstddef>
#include <memory>
#include <span>
#include <vector>

#include "average/admission.hpp"
#include "base/random.hpp"
#include "train/training.hpp"

namespace moshpit {

inline constexpr TrainingMode all_modes[] = {TrainingMode::moshpit_sgd, TrainingMode::collective,
                                             TrainingMode::outer};

// Mean of (w . x - y)^2 / 2 over the batch; Adam or SGD with momentum.
class TestModel {
 public:
  enum class Optimizer { sgd, adam };
  static constexpr std::size_t size = 5;

  struct Sample {
    float x[size];
    float y;
  };

  explicit TestModel(Optimizer optimizer = Optimizer::sgd)
      : optimizer_(optimizer),
        parameters_(size),
        gradients_(size),
        statistics_(1),
        memory_(optimizer == Optimizer::sgd ? size : 2 * size) {}

  TrainedModel trained() {
    return {parameters_, gradients_, statistics_, memory_, [this] { step(); }};
  }

  void compute_gradients(std::span<const Sample> batch) {
    std::vector<double> sum(size);
    for (const Sample& sample : batch) {
      double error = -sample.y;
      for (std::size_t i = 0; i < size; ++i) error += double{parameters_[i]} * sample.x[i];
      for (std::size_t i = 0; i < size; ++i) sum[i] += error * sample.x[i];
    }
    for (std::size_t i = 0; i < size; ++i) {
      gradients_[i] = static_cast<float>(sum[i] / static_cast<double>(batch.size()));
    }
  }

  void step() {
    ++optimizer_steps;
    optimizer_ == Optimizer::sgd ? step_sgd() : step_adam();
  }

  std::vector<float>& parameters() { return parameters_; }
  std::vector<float>& gradients() { return gradients_; }
  std::vector<float>& statistics() { return statistics_; }
  std::vector<float>& memory() { return memory_; }

  int optimizer_steps = 0;
  float rate = 0.05f;

 private:
  void step_sgd() {
    for (std::size_t i = 0; i < size; ++i) {
      memory_[i] = 0.9f * memory_[i] + gradients_[i];
      parameters_[i] -= rate * memory_[i];
    }
  }

  void step_adam() {
    for (std::size_t i = 0; i < size; ++i) {
      const float gradient = gradients_[i];
      memory_[i] = 0.9f * memory_[i] + 0.1f * gradient;
      memory_[size + i] = 0.99f * memory_[size + i] + 0.01f * gradient * gradient;
      parameters_[i] -= rate * memory_[i] / (std::sqrt(memory_[size + i]) + 1e-6f);
    }
  }

  Optimizer optimizer_;
  std::vector<float> parameters_;
  std::vector<float> gradients_;
  std::vector<float> statistics_;
  std::vector<float> memory_;
};

inline std::vector<TestModel::Sample> draw_samples(std::size_t count, Random& random) {
  std::vector<TestModel::Sample> samples(count);
  for (auto& sample : samples) {
    sample.y = 0.5f;
    for (std::size_t i = 0; i < TestModel::size; ++i) {
      sample.x[i] = static_cast<float>(random.normal());
      sample.y += static_cast<float>(i) * sample.x[i];
    }
  }
  return samples;
}

// One round of these members, as a real group makes it, but for the network.
class TestRound {
 public:
  TestRound(const std::vector<StepRequest>& requests, double outlier_factor) {
    for (const StepRequest& request : requests) {
      StepRequest reviewed = request;
      if (!reviewed.submission) reviewed.submission = std::make_shared<const Submission>();
      admissions_.emplace_back(reviewed, outlier_factor);
      vectors_.emplace_back(request.values, request.weight);
      group_.members.emplace_back().id.bytes[0] = static_cast<std::byte>(vectors_.size());
      group_.notes.push_back(admissions_.back().note());
      steps_.push_back(request.step);
    }
    for (group_.self = 0; group_.self < vectors_.size(); ++group_.self) {
      admissions_[group_.self].group_formed(&group_, grid_, vectors_[group_.self]);
    }
  }

  // With the mean of the contributors. Without any the round fails.
  std::vector<StepOutcome> end(MemberSet contributors, RoundOutcome otherwise) {
    std::vector<StepOutcome> outcomes;
    for (std::size_t i = 0; i < vectors_.size(); ++i) {
      outcomes.push_back(reduce(vectors_, i, contributors, otherwise));
      admissions_[i].round_ended(outcomes[i].report.rounds[0]);
    }
    if (admissions_[0].group_for_state()) average_states();
    for (std::size_t i = 0; i < vectors_.size(); ++i) {
      outcomes[i].review = std::make_shared<const Review>(admissions_[i].review());
    }
    return outcomes;
  }

  MemberSet everybody() const { return ~MemberSet() >> (group_size_limit - vectors_.size()); }

 private:
  void average_states() {
    std::size_t elements = 0;
    for (const Admission& one : admissions_) {
      elements = std::max(elements, one.state_to_give(1).values.size());
    }
    std::vector<WeightedVector> states;
    for (const Admission& one : admissions_) states.push_back(one.state_to_give(elements));
    const StepOutcome mean = reduce(states, 0, everybody(), RoundOutcome::failed);
    for (Admission& one : admissions_) one.state_averaged(mean.report.rounds[0], mean.values);
  }

  StepOutcome reduce(const std::vector<WeightedVector>& vectors, std::size_t self,
                     MemberSet contributors, RoundOutcome otherwise) const {
    std::vector<float> values = vectors[self].values.copied();
    std::vector<double> sum(values.size());
    double weight = 0;
    for (std::size_t member = 0; member < vectors.size(); ++member) {
      const double part = contributors[member] ? vectors[member].weights[0] : 0;
      weight += part;
      for (std::size_t i = 0; i < sum.size(); ++i) sum[i] += part * vectors[member].values[i];
    }
    for (std::size_t i = 0; weight > 0 && i < sum.size(); ++i) {
      values[i] = static_cast<float>(sum[i] / weight);
    }
    StepOutcome outcome;
    outcome.report.step = steps_[self];
    RoundReport& round = outcome.report.rounds.emplace_back();
    round.outcome = weight > 0 ? RoundOutcome::averaged : otherwise;
    round.members.resize(vectors.size());
    round.self = self;
    if (contributors.any()) round.view = everybody();
    const double mean_weight = weight > 0 ? weight / static_cast<double>(contributors.count()) : 0;
    round.chunks = {{0, sum.size(), weight > 0, contributors, mean_weight}};
    outcome.chunk_elements = sum.size();
    const ChunkOutcome mine = contributors[self] ? ChunkOutcome::averaged : ChunkOutcome::left_out;
    outcome.chunks = {weight > 0 ? mine : ChunkOutcome::kept};
    outcome.values = weight > 0 ? Values(std::move(values)) : vectors[self].values;
    return outcome;
  }

  Grid grid_ = Grid::create(16, 1).value();
  Group group_;
  std::vector<Admission> admissions_;
  std::vector<WeightedVector> vectors_;
  std::vector<std::uint64_t> steps_;
};

// What a step of the run does to everybody's values: the weighted mean, if anybody has weight.
inline std::vector<StepOutcome> average(const std::vector<StepRequest>& requests,
                                        double outlier_factor = RunPlan().outlier_factor) {
  TestRound round(requests, outlier_factor);
  return round.end(round.everybody(), RoundOutcome::failed);
}

// A step whose round failed: everything stays.
inline StepOutcome failed(const StepRequest& request) {
  return TestRound({request}, RunPlan().outlier_factor).end({}, RoundOutcome::failed).front();
}

// A step in which nobody else came.
inline StepOutcome alone(const StepRequest& request) {
  return TestRound({request}, RunPlan().outlier_factor).end({}, RoundOutcome::alone).front();
}

// The other has a mean, and this peer's values came too late for it.
inline StepOutcome left_out_beside(const StepRequest& request, const StepRequest& other) {
  return TestRound({request, other}, RunPlan().outlier_factor)
      .end(0b10, RoundOutcome::failed)
      .front();
}

}  // namespace moshpit
