#include "auto/moment_sharing.hpp"

#include <gtest/gtest.h>
#include <vector>

namespace moshpit {
namespace {

bool takes_a_mean_of(float times_its_own) {
  std::vector<float> summary(4, 1);
  bool was_written = false;
  TrainedModel model;
  model.second_moments = {summary, [] {}, [&] { was_written = true; }};
  MomentSharing sharing(model);
  Review review;
  review.provenance.tempo = Tempo{.costs = {.has_company = true}, .lacks_moments = true};
  sharing.step_ended(review);
  sharing.exchange();
  review.moments = std::vector<float>(4, times_its_own);
  sharing.step_ended(review);
  sharing.exchange();
  return was_written;
}

TEST(MomentSharing, APeerWithFarLargerGradientsDoesNotStallTheOthers) {
  EXPECT_TRUE(takes_a_mean_of(10));
  EXPECT_FALSE(takes_a_mean_of(1000));
}

}  // namespace
}  // namespace moshpit
