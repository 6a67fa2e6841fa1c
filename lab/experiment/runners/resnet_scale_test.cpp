#include "lab/experiment/runners/resnet_scale.hpp"

#include <algorithm>
#include <gtest/gtest.h>

namespace moshpit {
namespace {

TEST(ResNetScale, ComparesTheMethodsThatAreNamed) {
  ResNetExperiment options;
  options.cluster = "heterogeneous";
  EXPECT_EQ(scale_of(options).methods.size(), method_count);
  options.methods = {"moshpit-sgd", "ad-psgd", "moshpit-sgd"};
  EXPECT_EQ(scale_of(options).methods, (std::vector{Method::pair_gossip, Method::moshpit}));
}

// What a comparison is about is in it, and what sets it in proportion.
TEST(ResNetScale, EveryScaleComparesMoshpitWithAllReduceAndGossipAtOtherSpeedsToo) {
  ResNetExperiment options;
  for (const bool quick : {true, false}) {
    for (const char* cluster : {"homogeneous", "heterogeneous"}) {
      options.quick = quick;
      options.cluster = cluster;
      const ResNetScale scale = scale_of(options);
      EXPECT_EQ(scale.methods.front(), Method::all_reduce);
      EXPECT_TRUE(describe(scale.methods.back()).is_moshpit);
      const auto is_gossip = [](Method method) { return describe(method).is_gossip; };
      EXPECT_EQ(std::ranges::count_if(scale.methods, is_gossip), 6);
      EXPECT_EQ(scale.speeds, (std::vector{1.0, 0.75, 1.25}));
    }
  }
}

// So that a device makes as many local steps among 81 as among 16.
TEST(ResNetScale, MoreDevicesMakeMorePasses) {
  ResNetExperiment options;
  options.passes = 2;
  EXPECT_EQ(scale_of(options).passes_on(16), 2);
  EXPECT_EQ(scale_of(options).passes_on(80), 10);
}

}  // namespace
}  // namespace moshpit
