#include <algorithm>
#include <deque>
#include <utility>

#include "lab/experiment/training/federated.hpp"
#include "lab/experiment/training/image_study.hpp"
#include "train/weighted_mean.hpp"

namespace moshpit {
namespace {

constexpr std::size_t looks = 20;  // points of the curve

// Local steps from the server's parameters.
void train(ImageStudy& study, std::span<const float> server, std::uint32_t steps) {
  const TrainedModel model = study.trained();
  std::ranges::copy(server, model.parameters.begin());
  for (std::uint32_t step = 0; step < steps; ++step) {
    study.work();
    model.optimizer_step();
  }
}

}  // namespace

ImageCourse federated_course(const FederatedPlan& plan) {
  return {.seed = plan.seed,
          .batch = plan.batch,
          .rate = static_cast<float>(plan.rate),
          .optimizer = {.momentum = 0}};
}

std::vector<Shard> federated_shards(const FederatedPlan& plan, const Dataset& data) {
  std::vector<Shard> shards;
  auto parts = dirichlet_split(data.train.labels, plan.peers, plan.concentration, plan.seed);
  for (auto& part : parts) shards.emplace_back(std::move(part), plan.seed + shards.size());
  return shards;
}

bool look_is_due(const FederatedPlan& plan, const FederatedOutcome& outcome) {
  const std::size_t seen = outcome.curve.size();
  return outcome.samples * looks >= plan.samples() * (seen + 1);
}

FederatedOutcome run_federated_averaging(const FederatedPlan& plan, const Dataset& data,
                                         const std::function<bool()>& go_on) {
  Mlp mlp(MlpShape{data.pixels(), plan.hidden, data.classes});
  const ImageCourse course = federated_course(plan);
  FederatedOutcome outcome;
  std::deque<ImageStudy> studies;
  for (Shard& shard : federated_shards(plan, data)) {
    studies.emplace_back(course, data, std::move(shard), mlp, outcome.samples);
  }
  std::vector<float> server = mlp.initial(plan.seed);
  WeightedMean mean(server.size());
  double own = 0;
  while (outcome.samples < plan.samples() && go_on()) {
    own = 0;
    const bool last = outcome.samples + plan.peers * plan.period * plan.batch >= plan.samples();
    for (ImageStudy& study : studies) {
      train(study, server, plan.period);
      mean.add(study.parameters(), 1);
      if (last) own += study.test().accuracy / static_cast<double>(plan.peers);
    }
    mean.take(server);
    ++outcome.averaging_steps;
    if (!look_is_due(plan, outcome) && !last) continue;
    outcome.accuracy = mlp.accuracy(server, data.test);
    outcome.curve.push_back({static_cast<double>(outcome.samples), outcome.accuracy});
  }
  outcome.own = own;
  return outcome;
}

}  // namespace moshpit
