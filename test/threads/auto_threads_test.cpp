// Auto mode with its real threads and sockets. `script/test --races` runs this under TSan.
#include <array>
#include <gtest/gtest.h>
#include <limits>
#include <thread>
#include <utility>
#include <vector>

#include "moshpit/moshpit.hpp"

namespace moshpit {
namespace {

// A real peer, whose script reads all that it may between its batches. It draws its weights to 1.
class Machine {
 public:
  TrainedModel model() {
    return {weights, gradients_, {}, {}, [this] {
              for (std::size_t i = 0; i < weights.size(); ++i) weights[i] -= 0.05F * gradients_[i];
            }};
  }

  // Leaves after so many steps with others, or ends the run then.
  void train(Peer peer, int shared_steps, bool ends_run) {
    Trainer trainer = Trainer::begin(peer, model()).value();
    while (!trainer.finished()) {
      make_batch(trainer);
      if (shared < shared_steps) continue;
      if (!ends_run) return;
      EXPECT_TRUE(trainer.end_run());
      break;
    }
    EXPECT_TRUE(trainer.finish());
  }

  std::vector<float> weights = std::vector<float>(20'000);
  int shared = 0;

 private:
  void make_batch(Trainer& trainer) {
    for (std::size_t i = 0; i < weights.size(); ++i) gradients_[i] = weights[i] - 1;
    std::this_thread::yield();
    for (const StepReport& report : trainer.after_batch(1))
      shared += !report.rounds.empty() && report.rounds[0].view.count() > 1 ? 1 : 0;
    EXPECT_LE(trainer.passed(), 1);
    trainer.take_news();
    trainer.take_warnings();
    if (trainer.local_steps() % 50 == 0) trainer.take_checkpoint(true);
  }

  std::vector<float> gradients_ = weights;
};

TEST(AutoThreads, PeersComeAndGoAndEndWithOneModel) {
  constexpr int for_ever = std::numeric_limits<int>::max();
  std::array<Machine, 4> machines;
  RunPlan plan = plan_for(machines[0].model(), TrainingMode::automatic);
  plan.model = "ones";
  plan.steps = steps_for(plan, 100'000'000);
  Peer first = Peer::start_run(plan, {}).value();
  const auto invite = first.invite();
  const auto join = [&] { return Peer::join_run(invite, plan.model, plan.elements, {}).value(); };
  {
    const std::jthread one(&Machine::train, machines.data(), std::move(first), for_ever, false);
    const std::jthread other(&Machine::train, &machines[1], join(), for_ever, false);
    machines[2].train(join(), 60, false);
    machines[3].train(join(), 60, true);
  }
  EXPECT_EQ(machines[0].weights, machines[1].weights);
  EXPECT_EQ(machines[0].weights, machines[3].weights);
  EXPECT_NEAR(machines[0].weights[0], 1, 0.5);
}

}  // namespace
}  // namespace moshpit
