#include "fleet/link_gauge.hpp"

#include <gtest/gtest.h>

namespace moshpit {
namespace {

void measure(LinkGauge& gauge, int steps, float own, float usual, bool is_owner = true) {
  for (int i = 0; i < steps; ++i)
    gauge.step_ended({.own = {own, usual},
                      .usual = {usual, usual},
                      .is_owner = is_owner,
                      .has_majority = true,
                      .load = 1});
}

TEST(LinkGauge, NobodyIsFasterBecauseAllQueuesHaveDrained) {
  LinkGauge gauge;
  measure(gauge, 32, 0.9F, 0.9F);
  measure(gauge, 20, 0.3F, 0.3F);
  EXPECT_EQ(gauge.speed(), 1);
  measure(gauge, 20, 0.1F, 0.3F);
  EXPECT_NEAR(gauge.speed(), 3, 0.01);
}

TEST(LinkGauge, NoOwnerIsFasterWhereMostMembersAreOutboundOnly) {
  LinkGauge gauge;
  for (int i = 0; i < 40; ++i) {
    LinkGauge::Step step{.own = {0.1F, 0.3F},
                         .usual = {0.3F, 0.3F},
                         .is_owner = true,
                         .has_majority = true,
                         .load = 1};
    step.has_few_hosts = true;
    gauge.step_ended(step);
  }
  EXPECT_EQ(gauge.speed(), 1);
}

TEST(LinkGauge, AnOwnerGivesUpItsChunksBeforeItSendsLess) {
  LinkGauge gauge;
  measure(gauge, 8, 1.5F, 0.3F);
  EXPECT_EQ(gauge.speed(), 0.5);
  measure(gauge, 8, 0.75F, 0.3F, false);
  EXPECT_NEAR(gauge.share_to_send(), 0.8, 0.01);
}

TEST(LinkGauge, AListenerThatCannotKeepUpSetsThePace) {
  LinkGauge gauge;
  for (int i = 0; i < 8; ++i) {
    EXPECT_FALSE(gauge.sets_the_pace());
    gauge.listened({.own = {0, 1}, .usual = {0.02F, 0.05F}}, Time{} + std::chrono::seconds(i));
  }
  EXPECT_TRUE(gauge.sets_the_pace());
}

TEST(LinkGauge, AnUploadFromBeforeTheSiteWasKnownIsForgotten) {
  LinkGauge gauge;
  measure(gauge, 1, 0.3F, 0.3F);
  for (int i = 0; i < 4; ++i) gauge.step_ended({.shares_its_link = true, .load = 1});
  EXPECT_LT(gauge.sending(), 0.05);
}

TEST(LinkGauge, TheBacklogOfAFreezeIsNoSlowLink) {
  LinkGauge gauge;
  for (int i = 0; i < 20; ++i) gauge.listened({.own = {0, 1}, .usual = {0.02F, 0.05F}}, Time{});
  EXPECT_FALSE(gauge.sets_the_pace());
}

TEST(LinkGauge, ABacklogIsNoSlowLinkWhileItShrinks) {
  LinkGauge gauge;
  Time now{};
  const auto listen = [&](float late) {
    now += std::chrono::milliseconds(200);
    gauge.listened({.own = {0, late}, .usual = {0.02F, 0.02F}}, now);
  };
  for (int i = 30; i > 0; --i) listen(0.5F + 0.05F * static_cast<float>(i + 3 * (i % 3)));
  EXPECT_FALSE(gauge.sets_the_pace());
  for (int i = 0; i < 25; ++i) listen(0.5F);
  EXPECT_TRUE(gauge.sets_the_pace());
}

TEST(LinkGauge, OneLuckyStepDoesNotShortenThePeriod) {
  LinkGauge gauge;
  measure(gauge, 16, 0.3F, 0.3F);
  measure(gauge, 1, 0.2F, 0.2F);
  EXPECT_NEAR(gauge.sending(), 0.3, 0.01);
}

}  // namespace
}  // namespace moshpit
