#include "lab/bench/endurance.hpp"

#include <gtest/gtest.h>

namespace moshpit {
namespace {

EnduredRound round(double ended, double reducing) {
  return {"round 1", "1 2", "bytes", ended, reducing, 2, 1e-8};
}

TEST(Endurance, RoundsInTimeThatAgreeAreNoFinding) {
  Endurance endurance;
  endurance.saw(0, round(10, 1));
  endurance.saw(1, round(10, 2.1));
  endurance.saw(2, {});
  EnduredRound failed = round(10, 2);
  failed.view.clear();
  failed.digest = "its own";
  endurance.saw(3, failed);
  EXPECT_TRUE(endurance.findings().empty());
  EXPECT_EQ(endurance.rounds(), 4u);
  EXPECT_EQ(endurance.averaged(), 2u);
  EXPECT_EQ(endurance.alone(), 1u);
  EXPECT_EQ(endurance.failed(), 1u);
  EXPECT_NEAR(endurance.longest_lateness(), 0.1, 1e-9);
}

TEST(Endurance, WhoEndsLateIsFoundUnlessItWasFrozen) {
  Endurance endurance;
  endurance.froze(1, 6, 9);
  endurance.saw(1, round(10, 5));
  EXPECT_TRUE(endurance.findings().empty());
  endurance.saw(2, round(10, 5));
  EXPECT_EQ(endurance.findings().size(), 1u);
}

TEST(Endurance, BytesThatDifferWithinAViewAndMeansThatAreOffAreFound) {
  Endurance endurance;
  endurance.saw(0, round(10, 1));
  EnduredRound other = round(10, 1);
  other.digest = "other bytes";
  other.view = "3 4";
  endurance.saw(2, other);
  EXPECT_TRUE(endurance.findings().empty());
  other.view = "1 2";
  endurance.saw(1, other);
  EXPECT_EQ(endurance.findings().size(), 1u);
  EnduredRound off = round(10, 1);
  off.error = 1e-3;
  endurance.saw(1, off);
  EXPECT_EQ(endurance.findings().size(), 2u);
}

TEST(Endurance, WhoGrowsForAsLongAsItLivesIsFound) {
  Endurance endurance;
  for (double at = 0; at < 100; ++at) {
    endurance.measured(0, {at, 50e6, 20});
    endurance.measured(1, {at, 50e6 + at * 1e6, 20});
    endurance.measured(2, {at, 50e6, 20 + at});
  }
  for (double at = 55; at < 100; ++at) endurance.measured(4, {at, at * 9e6, at});  // too short
  endurance.measured(3, {99, 500e6, 500});  // it has only just come
  EXPECT_EQ(endurance.findings().size(), 2u);
  EXPECT_EQ(endurance.growth(1).first.memory, 99e6);
  EXPECT_EQ(endurance.growth(1).second.memory, 149e6);
}

// Replays a peer's resident memory as recorded in `bench endure --seconds 60`: the peak of every
// 2 s of its life, in MB.
void replay_memory(Endurance& endurance, std::size_t member, double born,
                   const std::vector<double>& megabytes) {
  for (std::size_t i = 0; i < megabytes.size(); ++i) {
    endurance.measured(member, {born + 2 * static_cast<double>(i), megabytes[i] * 1e6, 20});
  }
}

TEST(Endurance, TheWarmUpOfAPeerThatStartsMidRunIsNotALeak) {
  Endurance endurance;
  replay_memory(endurance, 0, 0.2, {24, 31, 38, 42, 44, 50, 55, 57, 56, 58, 58, 58, 58, 53, 51,
                                    54, 59, 60, 57, 54, 53, 57, 59, 60, 61, 58, 58, 58, 57, 39});
  replay_memory(endurance, 1, 0.6, {23, 31, 33, 35, 40, 48, 49, 49, 41, 37, 37, 36, 38, 44, 51,
                                    54, 54, 56, 47, 49, 49, 49, 51, 53, 54, 57, 60, 59, 58});
  replay_memory(endurance, 19, 29.2,
                {33, 38, 47, 52, 54, 54, 51, 50, 53, 59, 59, 59, 58, 59, 58, 57});
  EXPECT_EQ(endurance.findings(), std::vector<std::string>{});
}

TEST(Endurance, ALeakOfOneVectorPerStepIsFound) {
  Endurance endurance;
  replay_memory(endurance, 0, 0.2,
                {34, 42,  52,  61,  66,  71,  75,  76,  78,  86,  86,  88,  87,  89,  95,
                 99, 103, 111, 117, 122, 127, 131, 135, 137, 140, 142, 142, 142, 142, 136});
  EXPECT_EQ(endurance.findings(),
            std::vector<std::string>{"memory leak: peer 0 grew from 95 to 142 MB"});
}

}  // namespace
}  // namespace moshpit
