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

TEST(Isolation, NamesAnUnreachableMemberOnceUntilItIsBack) {
  RunPlan plan;
  plan.elements = 1;
  const Peer peer = Peer::start_run(plan, {}).value();
  const Output output(false);
  Isolation isolation(peer, output);
  RoundReport whole;
  whole.members = {peer.id(), PeerId{}};
  whole.view = MemberSet(0b11);
  RoundReport lossy = whole;
  lossy.lost = {{PeerId{}, LossReason::unreachable, "unreachable at 10.0.0.5:4000"}};
  testing::internal::CaptureStdout();
  for (const RoundReport& report : {lossy, lossy, whole, lossy}) isolation.round_ended(report);
  const std::string said = testing::internal::GetCapturedStdout();
  EXPECT_EQ(std::ranges::count(said, '\n'), 2) << said;
  EXPECT_NE(said.find("is unreachable at 10.0.0.5:4000."), std::string::npos) << said;
}

}  // namespace
}  // namespace moshpit
