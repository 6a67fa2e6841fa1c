// One member with wrong settings, in simulated runs of auto mode.
#include <gtest/gtest.h>

#include "sim/training/auto_fleet.hpp"
#include "sim/training/student_model.hpp"

namespace moshpit::sim {
namespace {

// The last machine has `factor` times the learning rate.
FleetOptions with_one_rate(std::vector<double> speeds, float factor, std::uint64_t seed) {
  FleetOptions options{
      .speeds = std::move(speeds), .steps = 200, .seed = seed, .network = slow_links()};
  options.model = [=, left = options.speeds.size()](Random data) mutable {
    auto model = std::make_unique<StudentModel>(seed, data);
    if (--left == 0) model->scale_learning_rate(factor);
    return model;
  };
  return options;
}

double final_loss(const FleetOptions& options) {
  AutoFleet fleet(options);
  for (std::size_t i = 0; i < options.speeds.size(); ++i)
    fleet.peer(i).participant().note_optimizer_settings(i == 3 ? "a high rate" : "the usual rate");
  EXPECT_TRUE(fleet.finish());
  return fleet.model(0).validation_loss();
}

bool mentions(const std::vector<std::string>& warnings, const std::string& text) {
  return std::ranges::any_of(warnings,
                             [&](const auto& one) { return one.find(text) != std::string::npos; });
}

// On slow links, the fourth machine's traffic also makes the period longer.
TEST(Misconfigured, AHighLearningRateCostsTheOthersLittle) {
  const auto loss_of = [](std::size_t peers, float factor, std::uint64_t seed,
                          const NetworkModel& network) {
    FleetOptions options = with_one_rate(std::vector(peers, 1.0), factor, seed);
    options.network = network;
    return final_loss(options);
  };
  const auto on_slow_links = [&](std::size_t peers, float factor) {
    double sum = 0;
    for (std::uint64_t seed = 1; seed <= 3; ++seed)
      sum += loss_of(peers, factor, seed, slow_links());
    return sum;
  };
  const double three = loss_of(3, 1, 1, {});
  const double three_on_slow_links = on_slow_links(3, 1);
  for (const float factor : {100.0F, 15.0F, 6.0F}) {
    EXPECT_LT(loss_of(4, factor, 1, {}) / three, 1.03) << factor;
    EXPECT_LT(on_slow_links(4, factor) / three_on_slow_links, 1.05) << factor;
  }
}

TEST(Misconfigured, AMemberWhoseUpdatesStayTooLargeIsNamed) {
  AutoFleet fleet(with_one_rate({1, 1, 1, 1}, 10, 1));
  ASSERT_TRUE(fleet.finish());
  const std::string name = "Peer " + fleet.world().host(3).id().brief();
  EXPECT_TRUE(mentions(fleet.peer(0).auto_training().mishaps().warnings.take(), name));
}

TEST(Misconfigured, TokensAsTheBatchSizeCountLikeTheOthersSamples) {
  AutoFleet fleet({.network = slow_links(), .samples = 80'000, .batches = {4, 4, 4, 4000}});
  fleet.run_for(100 * FleetOptions::local_step);
  AutoTraining& sound = fleet.peer(0).auto_training();
  EXPECT_FALSE(fleet.peer(0).is_finished());
  EXPECT_NEAR(sound.samples().value(), 100 * 4 * 4, 200);
}

}  // namespace
}  // namespace moshpit::sim
