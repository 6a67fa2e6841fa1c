#include "peer/average_log.hpp"

#include <chrono>
#include <gtest/gtest.h>
#include <memory>

#include "base/provenance.hpp"

namespace moshpit {
namespace {

using namespace std::chrono_literals;

TEST(AverageLog, ReportsWhatHappenedInPlaceOfThePlan) {
  StepOutcome outcome;
  RoundReport& round = outcome.report.rounds.emplace_back();
  round.members.resize(3);
  round.members[1].bytes[0] = std::byte{1};
  round.view = MemberSet(0b111);
  round.sites = {0, 0, 2};
  Review review;
  review.own_samples = 64;
  outcome.review = std::make_shared<const Review>(review);
  AverageLog log(4);
  Time now{};
  for (int step = 0; step < 40; ++step) log.step_ended(outcome, true, now += 500ms);
  const auto health_after = [&](Duration wait) {
    PeerHealth health;
    health.cadence = Cadence{.period = 1s};
    log.add_to(health, now + wait);
    return health;
  };
  EXPECT_EQ(health_after(0s).cadence.value().period, 2s);
  EXPECT_EQ(health_after(0s).merged_samples, 640);
  EXPECT_EQ(health_after(0s).site, round.members[0].brief());
  EXPECT_EQ(health_after(78s).average_age, 78s);
  EXPECT_EQ(health_after(78s).cadence.value().period, 78s);
}

}  // namespace
}  // namespace moshpit
