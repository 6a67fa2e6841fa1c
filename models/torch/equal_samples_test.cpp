// Collective batches and the outer optimizer over the whole protocol in the simulated world, with
// the optimizers of LibTorch, against one process that trains on the same samples.
#include <algorithm>
#include <fmt/format.h>
#include <gtest/gtest.h>
#include <limits>
#include <map>
#include <memory>
#include <numeric>
#include <string>
#include <utility>
#include <vector>

#include "base/hash.hpp"
#include "models/data/digits.hpp"
#include "models/data/shard.hpp"
#include "models/torch/learning_module.hpp"
#include "models/torch/optimizers.hpp"
#include "sim/swarm/trainee.hpp"

namespace moshpit {
namespace {

using namespace std::chrono_literals;
using Indices = std::vector<std::uint32_t>;

constexpr std::size_t peers = 4;
constexpr std::size_t target_batch = 64;
constexpr std::uint64_t steps = 80;

struct Case {
  const char* optimizer;
  double rate;
};

const Examples& digits() {
  static const Dataset drawn = draw_digits({.train = 4000, .test = 10});
  return drawn.train;
}

class Perceptron {
 public:
  explicit Perceptron(const Case& of)
      : rate_(of.rate),
        network_(made()),
        learning_(*network_, make_optimizer(*network_, {of.optimizer, 0.9, 0.01}).value(), true) {}

  TrainedModel trained(TrainingMode mode = TrainingMode::collective) {
    return learning_.trained(mode);
  }
  // `left`: the part of its rate that is left, from 1 to 0.
  void compute_gradients(const Indices& chosen, double left = 1) {
    learning_.begin_batch(rate_ * left);
    loss_of(chosen).backward();
  }
  double loss() {
    torch::NoGradGuard none;
    Indices all(digits().size());
    std::iota(all.begin(), all.end(), 0u);
    return loss_of(all).item<double>();
  }
  // The largest of any parameter.
  double distance_to(const Perceptron& other) const {
    const auto mine = network_->parameters();
    const auto theirs = other.network_->parameters();
    double largest = 0;
    for (std::size_t i = 0; i < mine.size(); ++i) {
      largest = std::max(largest, (mine[i] - theirs[i]).abs().max().item<double>());
    }
    return largest;
  }

 private:
  static std::int64_t pixels() { return static_cast<std::int64_t>(digits().pixels()); }
  static torch::nn::Sequential made() {
    torch::manual_seed(1);
    return torch::nn::Sequential(torch::nn::Linear(pixels(), 32), torch::nn::Tanh(),
                                 torch::nn::Linear(32, 10));
  }
  torch::Tensor loss_of(const Indices& chosen) {
    Batch batch;
    gather(digits(), chosen, batch);
    const auto size = static_cast<std::int64_t>(batch.size());
    const auto images = torch::from_blob(batch.images.data(), {size, pixels()}).clone();
    std::vector<std::int64_t> labels(batch.labels.begin(), batch.labels.end());
    const auto classes = torch::from_blob(labels.data(), {size}, torch::kInt64).clone();
    return torch::nn::functional::cross_entropy(network_->forward(images), classes);
  }

  double rate_;
  torch::nn::Sequential network_;
  LearningModule learning_;
};

// Unequal batches on devices of unequal speed, and a note of which step was given which.
class PartOfTheDigits final : public sim::Study {
 public:
  PartOfTheDigits(const Case& of, std::size_t part)
      : perceptron(of), part_(part), shard_(digits().size(), part, peers, 1) {}

  TrainedModel trained() override {
    TrainedModel model = perceptron.trained();
    model.optimizer_step = [this, step = model.optimizer_step] {
      ++updates;
      step();
    };
    return model;
  }
  double work() override {
    Indices chosen(3 + 2 * part_);
    for (std::uint32_t& index : chosen) index = shard_.next_index();
    perceptron.compute_gradients(chosen);
    since_.insert(since_.end(), chosen.begin(), chosen.end());
    return static_cast<double>(chosen.size());
  }
  Duration takes() override { return 100ms + part_ * 30ms; }
  void handed_over(const StepRequest& request) override {
    if (request.what == Averaged::change) given[request.step] = std::exchange(since_, {});
  }

  Perceptron perceptron;
  std::map<std::uint64_t, Indices> given;
  std::size_t updates = 0;  // of the optimizer

 private:
  std::size_t part_;
  Shard shard_;
  Indices since_;
};

constexpr std::size_t local_steps = 1500;
double left_after(std::size_t step) {
  return step < local_steps ? 1 - static_cast<double>(step) / local_steps : 0;
}

// As many local steps as the others, of batches as large.
class LocalSteps final : public sim::Study {
 public:
  LocalSteps(const Case& of, std::size_t part)
      : perceptron(of), shard_(digits().size(), part, peers, 1) {}

  TrainedModel trained() override { return perceptron.trained(TrainingMode::outer); }
  double work() override {
    const double left = left_after(batches.size());
    Indices& chosen = batches.emplace_back(target_batch / peers);
    for (std::uint32_t& index : chosen) index = shard_.next_index();
    perceptron.compute_gradients(chosen, left);
    return static_cast<double>(chosen.size());
  }
  Duration takes() override { return 100ms; }

  Perceptron perceptron;
  std::vector<Indices> batches;

 private:
  Shard shard_;
};

RunPlan plan_of(const TrainedModel& model, TrainingMode mode) {
  RunPlan plan = plan_for(model, mode);
  plan.grid = Grid::create(2, 2).value();
  plan.model = "perceptron";
  plan.target_batch = target_batch;
  return plan;
}

template <class Part>
using Studies = std::vector<std::unique_ptr<Part>>;

template <class Part>
Studies<Part> all_parts(const Case& of) {
  Studies<Part> studies;
  for (std::size_t i = 0; i < peers; ++i) studies.push_back(std::make_unique<Part>(of, i));
  return studies;
}

template <class Part>
void train(const Studies<Part>& studies, const RunPlan& plan) {
  sim::World world(1);
  std::vector<sim::Trainee*> trainees;
  for (std::size_t i = 0; i < peers; ++i) {
    sim::Host& host = world.add_host();
    sim::TraineeOptions options;
    options.membership = {RunId{sha256(as_bytes("equal samples"))}, to_bytes("secret"), false};
    options.plan = plan;
    if (i > 0) options.entrance = {world.host(0).address()};
    options.place = i;
    trainees.push_back(&host.start<sim::Trainee>(host, std::move(options), *studies[i]));
  }
  const auto all = [&](auto what) {
    return [&trainees, what] { return std::ranges::all_of(trainees, what); };
  };
  ASSERT_TRUE(world.run_until(all(&sim::Trainee::is_placed), Time{} + 60s));
  for (sim::Trainee* trainee : trainees) trainee->begin();
  ASSERT_TRUE(world.run_until(all(&sim::Trainee::is_finished), world.now() + 600s));
}

class EqualSamples : public testing::TestWithParam<Case> {};

// Issue: Adam and LAMB within 1 % of one process at equal samples.
TEST_P(EqualSamples, TheLossIsThatOfOneProcess) {
  const auto studies = all_parts<PartOfTheDigits>(GetParam());
  RunPlan plan = plan_of(studies.front()->trained(), TrainingMode::collective);
  plan.steps = steps;
  train(studies, plan);
  Perceptron one(GetParam());
  const double before = one.loss();
  std::size_t updates = 0;
  for (std::uint64_t step = 1; step <= steps; ++step) {
    Indices all;
    for (const auto& study : studies) {
      all.insert(all.end(), study->given[step].begin(), study->given[step].end());
    }
    if (all.empty()) continue;  // a step of the state
    one.compute_gradients(all);
    one.trained().optimizer_step();
    ++updates;
  }
  EXPECT_GE(updates, steps * 9 / 10);
  EXPECT_EQ(studies.front()->updates, updates);
  EXPECT_LT(one.loss(), before / 2);
  fmt::print("loss {:.5f}, of one process {:.5f}\n", studies.front()->perceptron.loss(),
             one.loss());
  for (const auto& study : studies) {
    EXPECT_NEAR(study->perceptron.loss() / one.loss(), 1, 1e-3);
  }
  // Adam and LAMB divide by what may be nearly nothing, and make much of a rounding.
  if (std::string_view(GetParam().optimizer) != "sgd") return;
  double farthest = 0;
  for (const auto& study : studies)
    farthest = std::max(farthest, one.distance_to(study->perceptron));
  fmt::print("parameters {:.1e} off one process after {} steps\n", farthest, updates);
  EXPECT_LE(farthest, 1e-5);
}

// Rates at which each trains steadily. With Adam at .01 the loss jumps, and rounding, which differs
// between processors, grows to some tenths of a percent.
INSTANTIATE_TEST_SUITE_P(Torch, EqualSamples,
                         testing::Values(Case{"sgd", 0.1}, Case{"adam", 0.003}, Case{"lamb", 0.03}),
                         [](const auto& test) { return std::string(test.param.optimizer); });

// The loss of one process that makes as many steps, each with the batches of all.
double loss_of_one(const Case& of, const Studies<LocalSteps>& studies) {
  Perceptron one(of);
  for (std::size_t step = 0; step < local_steps; ++step) {
    Indices all;
    for (const auto& study : studies) {
      all.insert(all.end(), study->batches[step].begin(), study->batches[step].end());
    }
    one.compute_gradients(all, left_after(step));
    one.trained().optimizer_step();
  }
  return one.loss();
}

// Issue: within 1 % of one process at equal samples. With Adam on the peers, as DiLoCo has it, it
// is better than one process at any of these rates.
TEST(OuterOptimizerAtEqualSamples, TheLossIsNotAboveThatOfOneProcess) {
  const auto studies = all_parts<LocalSteps>({"adam", 0.003});
  RunPlan plan = plan_of(studies.front()->trained(), TrainingMode::outer);
  plan.outer_momentum = 0.9;
  plan.period = 32;
  plan.overlap = 2;
  plan.steps = steps_for(plan, local_steps);
  train(studies, plan);
  double best = std::numeric_limits<double>::max();
  for (const double rate : {0.001, 0.003, 0.01}) {
    best = std::min(best, loss_of_one({"adam", rate}, studies));
  }
  EXPECT_LT(best, 0.5) << "it was 2.3 in the beginning";
  fmt::print("loss {:.5f}, of one process {:.5f}\n", studies.front()->perceptron.loss(), best);
  for (const auto& study : studies) {
    EXPECT_LT(study->perceptron.loss(), 1.01 * best);
  }
}

}  // namespace
}  // namespace moshpit
