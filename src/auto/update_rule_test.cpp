#include "auto/update_rule.hpp"

#include <cmath>
#include <functional>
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
  std::uint64_t position = 1000;
  std::uint64_t last_position = 0;

  double gain() const { return mean_of(&UpdateRule::gain); }
  double pull() const {
    return mean_of([](const UpdateRule& rule) { return rule.merge().pull; });
  }
  // How far a steady change moves the fleet: the lead and the owners' momentum feed each mean back.
  double steady_move() const {
    return mean_of([](const UpdateRule& rule) {
      const Carry carry = rule.carry();
      return 1 / (1 - rule.merge().lead - carry.of_sum / (1 - carry.of_residual));
    });
  }

  // Over the last turns.
  double mean_of(const std::function<double(const UpdateRule&)>& figure) const {
    constexpr int turns = 100;
    std::vector<UpdateRule> rules(steps.size());
    Random random(1);
    double all = 0;
    for (const std::uint64_t count : steps) all += static_cast<double>(count);
    double sum = 0;
    for (int turn = 0; turn < 2 * turns; ++turn) {
      std::vector<MemberStride> members;
      for (std::size_t peer = 0; peer < steps.size(); ++peer) {
        const auto count = static_cast<double>(steps[peer]);
        const double move = count * (turns_back && turn % 2 == 1 ? -drift : drift);
        ChangeSketch change{};
        for (float& lane : change) {
          lane = static_cast<float>(move + std::sqrt(count) * noise * random.normal());
        }
        members.push_back({rules[peer].report(change, steps[peer]), count / all});
      }
      const Stride group = stride_of_group(members);
      for (UpdateRule& rule : rules) rule.observe(group, position, last_position);
      sum += turn < turns ? 0 : figure(rules[0]);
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

// Their factor for noise is so far above the bound that a root of it would still reach that.
TEST(UpdateRule, HundredsOfPeersGetNoLargeLeadAtAShortPeriod) {
  const RuleFleet fleet{.steps = std::vector<std::uint64_t>(256, 10), .noise = 40};
  EXPECT_NEAR(fleet.steady_move(), 6, 0.01);
  EXPECT_NEAR(fleet.mean_of([](const UpdateRule& rule) { return rule.merge().lead; }),
              1 - std::pow(6, -10 / 40.0), 0.01);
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

// At a long period, a running mean of the cosines would take hundreds of steps to show it.
TEST(UpdateRule, WhenThePathBendsTheGainFallsAtOnceToOnePeersLength) {
  UpdateRule rule;
  for (int turn = 0; turn < 10; ++turn) rule.observe({{1}, 40, 40, 2}, 1000, 0);
  EXPECT_NEAR(rule.gain(), 4, 1e-6);
  rule.observe({{0, 1}, 40, 40, 2}, 1000, 0);
  EXPECT_NEAR(rule.gain(), 2, 1e-6);
}

TEST(UpdateRule, TheLeadDoesNotMultiplyTheRoundingNoiseInTheWeights) {
  const auto noise_with = [](float fastest_length) {
    UpdateRule rule;
    for (int turn = 0; turn < 10; ++turn) rule.observe({{1}, 40, 40, fastest_length}, 1000, 0);
    return (1 - rule.carry().of_error) * rule.gain();
  };
  EXPECT_NEAR(noise_with(2), noise_with(1), 1e-6);
}

TEST(UpdateRule, OnlyNoiseAtALongPeriodLengthensTheLastAverage) {
  const auto last_gain = [](const Stride& group) {
    UpdateRule rule;
    for (int turn = 0; turn < 10; ++turn) rule.observe(group, 1000, 0);
    return rule.last_gain();
  };
  EXPECT_NEAR(last_gain({{1}, 40, 40, 1.1F}), std::pow(1.1, 4), 1e-6);
  EXPECT_EQ(last_gain({{1}, 40, 40, 2}), 2);
  EXPECT_EQ(last_gain({{1}, 4, 4, 2}), 1);
  EXPECT_EQ(last_gain({.change = {1}, .steps = 20, .fastest_steps = 40, .fastest_length = 2}), 1);
}

TEST(UpdateRule, TheGainIsBounded) {
  EXPECT_NEAR((RuleFleet{.steps = std::vector<std::uint64_t>(64, 4), .noise = 6}.gain()), 6, 1e-3);
}

TEST(UpdateRule, TheLeadAndTheOwnersMomentumTogetherMakeTheGain) {
  for (const std::uint64_t steps : {1, 4, 16, 100}) {
    const RuleFleet fleet{.steps = std::vector(4, steps), .drift = 0.25, .noise = 2};
    EXPECT_GT(fleet.gain(), 1.2);
    EXPECT_NEAR(fleet.steady_move(), fleet.gain(), 1e-6);
  }
}

TEST(UpdateRule, TheGainIsWarmedUpOverASixthOfTheRunAtMost) {
  const auto gain_at = [](std::uint64_t position, std::uint64_t last) {
    return RuleFleet{.steps = {4, 2, 1, 1}, .position = position, .last_position = last}.gain();
  };
  const double full = gain_at(500, 0);
  EXPECT_EQ(gain_at(0, 600), 1);
  EXPECT_NEAR(gain_at(50, 600), std::sqrt(full), 0.01);
  EXPECT_NEAR(gain_at(100, 600), full, 0.01);
  EXPECT_NEAR(gain_at(250, 1'000'000), std::sqrt(full), 0.01);
}

TEST(UpdateRule, TheOwnersMomentumNeedsAPast) {
  RuleFleet fleet{.drift = 0.25, .noise = 2, .position = 10, .last_position = 60};
  const auto momentum = [](const UpdateRule& rule) { return rule.carry().of_sum; };
  EXPECT_EQ(fleet.mean_of(momentum), 0);
  fleet.position = 50;
  EXPECT_GT(fleet.mean_of(momentum), 0);
}

// A larger lead would resonate with the optimizers' momentum.
TEST(UpdateRule, AShortPeriodHasLittleLead) {
  const RuleFleet group{.steps = std::vector<std::uint64_t>(64, 1), .noise = 4};
  EXPECT_LT(group.mean_of([](const UpdateRule& rule) { return rule.merge().lead; }), 0.1);
}

TEST(UpdateRule, OnlyShortPeriodsPullAllTheWay) {
  EXPECT_NEAR(RuleFleet{.noise = 2}.pull(), 0.95, 1e-6);
  EXPECT_EQ((RuleFleet{.steps = {40, 40, 40, 40}, .noise = 2}.pull()), 0.5);
}

// Otherwise the peers' rounding errors would not cancel.
TEST(UpdateRule, ANewcomerHasThePullOfTheOthers) {
  const Stride group{{1}, 4, 4, 1};
  UpdateRule member;
  UpdateRule newcomer;
  for (int turn = 0; turn < 20; ++turn) member.observe(group, 1000, 0);
  newcomer.observe(group, 1000, 0);
  EXPECT_EQ(newcomer.merge().pull, member.merge().pull);
}

TEST(UpdateRule, TheLastStepsSaveTheirWork) {
  EXPECT_FALSE(saves_work_for_the_end(979, 1000));
  EXPECT_TRUE(saves_work_for_the_end(980, 1000));
  EXPECT_FALSE(saves_work_for_the_end(69, 80));
  EXPECT_FALSE(saves_work_for_the_end(5, 0));
}

TEST(UpdateRule, ItDoesNotMatterWhichOfEqualPeersWasFastest) {
  const auto length_with = [](float first, float second) {
    const std::vector<MemberStride> members{{{{}, first, first, 7 * first}, 0.4},
                                            {{{}, second, second, second}, 0.4},
                                            {{{}, 2, 2, 100}, 0.2}};
    return stride_of_group(members).fastest_length;
  };
  EXPECT_FLOAT_EQ(length_with(10, 9), 50);
  EXPECT_FLOAT_EQ(length_with(9, 10), 50);
}

}  // namespace
}  // namespace moshpit
