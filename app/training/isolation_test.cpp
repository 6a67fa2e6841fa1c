#include "app/training/isolation.hpp"

#include <algorithm>
#include <gtest/gtest.h>
#include <string>

namespace moshpit {
namespace {

TEST(Isolation, TellsThatOthersCanConnectAgain) {
  RunPlan plan;
  plan.elements = 1;
  const Peer peer = Peer::start_run(plan, {}).value();
  const Output output(true);
  Isolation isolation(peer, output);
  testing::internal::CaptureStdout();
  isolation.take("Nobody can connect");
  isolation.take("Nobody can connect");
  isolation.take("");
  const std::string said = testing::internal::GetCapturedStdout();
  EXPECT_EQ(std::ranges::count(said, '\n'), 2) << said;
  EXPECT_NE(said.find(R"("advice":"")"), std::string::npos) << said;
}

}  // namespace
}  // namespace moshpit
