// Auto mode loses none of the peers' work, and keeps to its shares of the time and the bytes.
#include <gtest/gtest.h>
#include <memory>
#include <numeric>
#include <vector>

#include "auto/auto_training.hpp"
#include "sim/training/auto_fleet.hpp"
#include "sim/training/convex_model.hpp"
#include "sim/training/probe_model.hpp"
#include "test/support/fleet_frames.hpp"

namespace moshpit::sim {
namespace {

using namespace std::chrono_literals;

// Each step adds 1 to each weight. Without noise, the rule has nothing to make up for.
class SlopeModel final : public FleetModel {
 public:
  TrainedModel trained() override {
    return {weights_, gradients_, {}, {}, [this] {
              for (float& weight : weights_) weight += 1;
            }};
  }
  void compute_gradients() override {}
  const std::vector<float>& parameters() const override { return weights_; }
  double validation_loss(const std::vector<float>& weights) const override {
    return -std::accumulate(weights.begin(), weights.end(), 0.0) /
           static_cast<double>(weights.size());
  }

 private:
  std::vector<float> weights_ = std::vector<float>(8192);
  std::vector<float> gradients_ = weights_;
};

TEST(AutoProgress, LateAveragesKeepTheLearningRate) {
  FleetOptions options{.steps = 2000, .network = slow_links()};
  options.network.bulk_weight = 8e3;
  options.model = [](Random) { return std::make_unique<SlopeModel>(); };
  AutoFleet fleet(options);
  fleet.run_for(400 * FleetOptions::local_step);  // until the residuals have their size
  const double before = fleet.model(0).validation_loss();
  fleet.run_for(1200 * FleetOptions::local_step);
  ASSERT_GT(fleet.peer(0).auto_training().cadence().value_or(Cadence()).period_in_steps(), 8);
  EXPECT_NEAR((before - fleet.model(0).validation_loss()) / 1200, 1, 0.01);

  // The owners drop their residuals at the end, and nothing else may be lost.
  const double period = fleet.peer(0).auto_training().cadence().value().period_in_steps();
  ASSERT_TRUE(fleet.finish());
  EXPECT_NEAR(-fleet.model(0).validation_loss(), 2000, 1.5 * period);
}

TEST(AutoProgress, AMemberThatIsStillSendingThePreviousRoundIsNotLost) {
  for (std::uint64_t seed = 1; seed <= 25; ++seed) {
    FleetOptions options{.speeds = {3, 0.75, 3, 1.5}, .steps = 1200, .seed = seed};
    options.network = slow_links();
    options.network.bulk_weight = 1e4;
    options.model = [](Random data) {
      return std::make_unique<ConvexModel>(ConvexProblem(), data);
    };
    std::size_t rounds = 0;
    std::size_t lost = 0;
    options.on_step = [&](std::size_t, const StepReport& report) {
      rounds += report.rounds.size();
      for (const RoundReport& round : report.rounds) lost += round.lost.size();
    };
    AutoFleet(options).run_for(20s);
    EXPECT_GT(rounds, 20U);
    EXPECT_EQ(lost, 0U) << "seed " << seed;
  }
}

TEST(AutoProgress, AFragmentWithoutNewWorkHasAWeightForWhatPackingHasLeft) {
  ProbeModel model(Random(1));
  RunPlan plan = plan_for(model.trained(), TrainingMode::automatic);
  plan.steps = steps_for(plan, 1);
  AutoTraining training(plan, model.trained(), 0, 1);
  training.add_batch(8, {});
  training.prepare_closing();
  const StepRequest last = training.begin_closing({}).value();
  EXPECT_EQ(last.fragment, 0U);
  EXPECT_EQ(last.weight, 8);
}

TEST(AutoProgress, WorkThatComesWithoutWeightAfterAFailedStepStaysInTheWeights) {
  ProbeModel model(Random(1));
  RunPlan plan = plan_for(model.trained(), TrainingMode::automatic);
  plan.fragments = 1;
  AutoTraining training(plan, model.trained(), 0, 1);
  model.compute_gradients(1);
  training.add_batch(8, {});
  training.exchange({});
  const ProbeModel::Parameters trained = model.parameters();
  training.begin({});
  training.end_turn({}, {});

  const StepRequest again = training.begin({});
  ASSERT_EQ(again.weight, 0);
  const auto shapes = chunk_shapes(plan.changes, {});
  StepOutcome outcome;
  outcome.report.step = again.step;
  outcome.report.rounds.emplace_back().outcome = RoundOutcome::averaged;
  outcome.report.rounds[0].chunks.resize(shapes.size());
  outcome.chunks.assign(shapes.size(), ChunkOutcome::averaged);
  Review review;
  review.mean = packed_zeros(shapes, Codec::int1);
  outcome.review = std::make_unique<const Review>(review);
  training.end_turn(std::move(outcome), {});
  training.exchange({});
  EXPECT_TRUE(model.parameters() == trained);
}

// Applying and packing the 16,384 values takes 0.1 s, which is half of a local step.
TEST(AutoProgress, CpuTimeSetsThePeriodOnFastLinks) {
  AutoFleet fleet({.steps = 1000, .network = {.latency_max = 1ms}, .time_of_a_value = 9us});
  fleet.run_for(10s);
  const std::uint64_t before = fleet.peer(0).auto_training().local_steps();
  fleet.run_for(100 * FleetOptions::local_step);
  EXPECT_EQ(fleet.peer(0).auto_training().cadence().value().limit, CadenceLimit::cpu);
  EXPECT_GE(fleet.peer(0).auto_training().local_steps() - before, 85U);
  EXPECT_LE(fleet.peer(0).auto_training().local_steps() - before, 92U);
}

FleetOptions with_adam() {
  FleetOptions options{.steps = 10'000, .network = slow_links()};
  options.network.bulk_weight = 700;
  options.model = [](Random data) {
    return std::make_unique<ConvexModel>(ConvexProblem{ConvexProblem::Optimizer::adam}, data);
  };
  return options;
}

int moments_written(AutoFleet& fleet, std::size_t peer) {
  return static_cast<const ConvexModel&>(fleet.model(peer)).moments_written();  // NOLINT: no RTTI
}

TEST(AutoProgress, SecondMomentsAreSharedForATenthOfTheBytes) {
  AutoFleet fleet(with_adam());
  fleet.run_for(10s);
  const int before = moments_written(fleet, 3);
  double of_moments = 0;
  double of_changes = 0;
  fleet.world().on_delivery([&](Time, const Host&, const Host&, ByteView frame) {
    const auto part = fleet_message_in<StepPart>(frame);
    if (!part) return;
    (part->codec == Codec::bf16 ? of_moments : of_changes) += static_cast<double>(frame.size());
  });
  fleet.run_for(100s);
  EXPECT_GE(moments_written(fleet, 3) - before, 3);
  EXPECT_LE(of_moments, of_changes / 10);
}

TEST(AutoProgress, ANewcomerGetsTheSecondMomentsAtOnce) {
  AutoFleet fleet(with_adam());
  fleet.run_for(10s);
  const auto after_a_share = [&](std::size_t peer) {
    const int before = moments_written(fleet, peer);
    fleet.world().run_until([&] { return moments_written(fleet, peer) > before; },
                            fleet.world().now() + 60s);
    return fleet.world().now();
  };
  const Time first = after_a_share(0);
  const Time second = after_a_share(0);
  fleet.replace(3);
  EXPECT_LT(after_a_share(3) - second, (second - first) * 2 / 3);
}

}  // namespace
}  // namespace moshpit::sim
