#include <gtest/gtest.h>

#include "base/provenance.hpp"
#include "train/sample_count.hpp"

namespace moshpit {
namespace {

using namespace std::chrono_literals;

TEST(SampleEstimate, DoesNotCountAPauseOfAllAsTheOthersWork) {
  SampleCount count;
  Time now{};
  Review review;
  review.samples = 30;  // of three peers, in a period of a second
  review.most_samples = 10;
  for (int period = 1; period <= 4; ++period) {
    for (int batch = 0; batch < 10; ++batch) count.batch_ended(1, now += 100ms);
    count.turn_begins(now);
    count.turn_ended(review, 30 * period, true);
  }
  count.batch_ended(1, now += 100ms);
  EXPECT_NEAR(count.value(), 123, 1e-6);
  count.batch_ended(1, now += 1500ms);  // after a validation
  EXPECT_NEAR(count.value(), 126, 1e-6);
}

}  // namespace
}  // namespace moshpit
