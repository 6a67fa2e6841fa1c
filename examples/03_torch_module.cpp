// Two peers train a LibTorch module, each on half of the data. Only the lines with ModuleVectors
// and Trainer differ from a usual LibTorch training loop.
#include <iostream>
#include <thread>
#include <torch/torch.h>

#include "moshpit/moshpit.hpp"
#include "moshpit/torch/module_vectors.hpp"

namespace {

// The label: whether a point lies inside the unit circle.
torch::Tensor truth(const torch::Tensor& points) {
  return points.pow(2).sum(1, true).lt(1).to(torch::kFloat32);
}

struct Model {
  torch::nn::Sequential network{
      torch::nn::Linear(2, 32),
      torch::nn::ReLU(),
      torch::nn::Linear(32, 1),
  };
  torch::optim::Adam optimizer{network->parameters(), torch::optim::AdamOptions(0.01)};
  // For a GPU, call network->to(torch::kCUDA) before this line, and move each batch there too.
  moshpit::ModuleVectors vectors = moshpit::ModuleVectors::of(*network, &optimizer).value();
};

// One peer sees only points with x < 0, and the other only points with x > 0.
torch::Tensor points(double side) {
  torch::Tensor points = torch::randn({64, 2});
  points.select(1, 0).abs_().mul_(side);
  return points;
}

void train(moshpit::Peer peer, double side, Model& model) {
  auto trainer = moshpit::Trainer::begin(peer, model.vectors.trained()).value();
  while (!trainer.finished()) {
    const torch::Tensor batch = points(side);
    model.optimizer.zero_grad();
    torch::binary_cross_entropy_with_logits(model.network->forward(batch), truth(batch)).backward();
    trainer.after_batch(64);  // instead of optimizer.step()
  }
  const auto report = trainer.finish();
  if (!report) std::cerr << report.error().message() << "\n";
}

double accuracy(Model& model, double side) {
  model.network->eval();
  torch::NoGradGuard untracked;
  const torch::Tensor batch = points(side);
  const torch::Tensor inside = model.network->forward(batch).gt(0).to(torch::kFloat32);
  return inside.eq(truth(batch)).to(torch::kFloat32).mean().item<double>();
}

}  // namespace

int main() {
  torch::manual_seed(1);
  torch::set_num_threads(1);  // the two peers share a machine
  Model left;
  Model right;
  auto plan = moshpit::plan_for(left.vectors.trained(), moshpit::TrainingMode::moshpit_sgd);
  plan.grid = moshpit::Grid::parse("2").value();
  plan.model = "inside the circle";
  plan.period = 20;
  plan.steps = 30;
  auto first = moshpit::Peer::start_run(plan, {}).value();
  auto second = moshpit::Peer::join_run(first.invite(), plan.model, plan.elements, {}).value();

  std::thread other(train, std::move(second), 1.0, std::ref(right));
  train(std::move(first), -1.0, left);
  other.join();
  // Evaluate each peer on the half that it never saw.
  const double worse = std::min(accuracy(left, 1.0), accuracy(right, -1.0));
  std::cout << "accuracy on the other peer's half of the data: " << 100 * worse << " %\n";
  return worse > 0.85 ? 0 : 1;
}
