#include "auto/update_rule.hpp"

#include <cmath>
#include <gtest/gtest.h>
#include <vector>

#include "base/random.hpp"

namespace moshpit {
namespace {

// In each of their local steps, peers move by `drift` and by their own noise.
struct RuleFleet {
  std::vector<std::uint64_t> steps{4, 4, 4, 4};  // in a turn
  double drift = 1;
  double noise = 0;
  bool turns_back = false;  // in every other turn

  // The mean gain of the last turns.
  double gain() const {
    constexpr int turns = 100;
    std::vector<UpdateRule> rules(steps.size());
    Random random(1);
    double all = 0;
    for (const std::uint64_t count : steps) all += static_cast<double>(count);
    double sum = 0;
    for (int turn = 0; turn < 2 * turns; ++turn) {
      Stride group;
      for (std::size_t peer = 0; peer < steps.size(); ++peer) {
        const auto count = static_cast<double>(steps[peer]);
        const double move = count * (turns_back && turn % 2 == 1 ? -drift : drift);
        ChangeSketch change{};
        for (float& lane : change) {
          lane = static_cast<float>(move + std::sqrt(count) * noise * random.normal());
        }
        group.add(rules[peer].report(change, steps[peer]), count / all);
      }
      rules[0].observe(group);
      sum += turn < turns ? 0 : rules[0].gain();
    }
    return sum / turns;
  }
};

TEST(UpdateRule, PeersThatAgreeGetNoGain) {
  EXPECT_NEAR(RuleFleet().gain(), 1, 1e-3);
  EXPECT_NEAR((RuleFleet{.steps = {4}, .noise = 3}.gain()), 1, 1e-3);
}

TEST(UpdateRule, SlowPeersDoNotLowerTheLearningRate) {
  const double mean_steps = (4 * 4 + 2 * 2 + 1 + 1) / 8.0;
  EXPECT_NEAR((RuleFleet{.steps = {4, 2, 1, 1}}.gain()), 4 / mean_steps, 0.01);
  EXPECT_NEAR((RuleFleet{.steps = {4, 2, 1, 1}, .turns_back = true}.gain()), 4 / mean_steps, 0.01);
}

// A change has a squared length of 16 + 16 in each lane, and the mean of 16 + 4.
TEST(UpdateRule, NoiseThatCancelsIsMadeUpFor) {
  EXPECT_NEAR(RuleFleet{.noise = 2}.gain(), 1.6, 0.1);
}

// The mean has a squared length of 1 + 4 in each lane, and its cosine with the trend is near 0.4.
TEST(UpdateRule, SlowProgressUnderMuchNoiseGetsAtLeastOnePeersLength) {
  EXPECT_GT((RuleFleet{.drift = 0.25, .noise = 2}.gain()), std::sqrt(17.0 / 5));
}

TEST(UpdateRule, ItBacksOffAroundAMinimumAndInAnOscillation) {
  EXPECT_LT((RuleFleet{.drift = 0, .noise = 2}.gain()), 1.05);
  EXPECT_LT((RuleFleet{.noise = 2, .turns_back = true}.gain()), 1.05);
}

TEST(UpdateRule, TheGainIsBounded) {
  EXPECT_NEAR((RuleFleet{.steps = std::vector<std::uint64_t>(64, 4), .noise = 6}.gain()), 4, 1e-3);
}

TEST(UpdateRule, TheLastPeriodSavesItsWork) {
  EXPECT_FALSE(saves_work_for_the_end(959, 1000, 30));
  EXPECT_TRUE(saves_work_for_the_end(960, 1000, 30));
  EXPECT_FALSE(saves_work_for_the_end(69, 80, 30));
  EXPECT_FALSE(saves_work_for_the_end(5, 0, 30));
}

}  // namespace
}  // namespace moshpit
