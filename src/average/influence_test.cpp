#include "base/influence.hpp"

#include <cmath>
#include <gtest/gtest.h>

#include "average/rulings.hpp"
#include "average/verdict.hpp"
#include "wire/provenance_messages.hpp"

namespace moshpit {
namespace {

Provenance auto_member(double norm, float steps = 1, float batch = 32) {
  Provenance member;
  member.gauges[update_gauge].now = {norm, steps};
  member.weight = double{steps} * batch;
  member.tempo = Tempo{.costs = {}, .stride = {.steps = steps}, .batch = batch};
  return member;
}

// Beside so many members with updates of norm 1.
MemberVerdict verdict_beside(const Provenance& member, std::size_t others = 3) {
  std::vector members(others, auto_member(1));
  members.push_back(member);
  return verdict_on(members, {Averaged::change, 20}).members.back();
}

TEST(Influence, ALargeUpdateCountsLess) {
  EXPECT_EQ(verdict_beside(auto_member(4)).factor, 1);
  EXPECT_EQ(verdict_beside(auto_member(16)).factor, 0.25);
  EXPECT_EQ(verdict_beside(auto_member(0)).norm_limit, 4);  // whatever it claims
}

TEST(Influence, OtherDataFasterDevicesAndOtherBatchesKeepTheirWeight) {
  EXPECT_EQ(verdict_beside(auto_member(15), 15).factor, 1);
  EXPECT_EQ(verdict_beside(auto_member(200, 20)).factor, 1);
  EXPECT_EQ(verdict_beside(auto_member(8, 1, 1)).factor, 1);
  EXPECT_EQ(verdict_beside(auto_member(1, 1, 64 * 32)).factor, 1);
}

TEST(Influence, EmphasisStaysWithinTheLimitAndAddsNoSamples) {
  const auto granted = [](float emphasis, double norm, std::uint16_t setup = 1) {
    std::vector members(3, auto_member(1));
    for (Provenance& one : members) one.setup = 1;
    Provenance own = auto_member(norm);
    own.emphasis = emphasis;
    own.setup = setup;
    members.push_back(decode_provenance(encode(own)).value());
    const Ruling ruling = ruling_on(members, {Averaged::change, 20}, 0);
    EXPECT_EQ(ruling.samples, 4 * 32);
    const double weight = std::max(ruling.members[3].weight, 32.0);  // less allows no larger norm
    EXPECT_DOUBLE_EQ(ruling.verdict.members[3].norm_limit * weight, 4 * 32);
    return ruling.members[3].weight / 32;
  };
  EXPECT_EQ(granted(3, 1), 3);
  EXPECT_EQ(granted(3, 2), 2);
  EXPECT_EQ(granted(HUGE_VALF, 0.1), 4);
  EXPECT_EQ(granted(NAN, 1), 1);
  EXPECT_EQ(granted(3, 1, 3), 1);
  EXPECT_EQ(granted(0.25, 1, 3), 0.25) << "anybody may ask for less";
  EXPECT_EQ(granted(1e-40F, 1), least_emphasis);
}

TEST(Influence, TokensCountAsTheUsualBatchUnlessTwoMembersDisagree) {
  EXPECT_DOUBLE_EQ(verdict_beside(auto_member(1, 1, 32'000)).factor, 0.001);
  EXPECT_EQ(verdict_beside(auto_member(1, 1, 32'000), 1).factor, 1);
}

TEST(Influence, OtherSettingsThanMostMembersHaveLeaveALargeUpdateOut) {
  const auto factor_of_last = [](double norm, const std::vector<std::uint16_t>& setups) {
    std::vector members(setups.size(), auto_member(1));
    members.back() = auto_member(norm);
    for (std::size_t i = 0; i < setups.size(); ++i) members[i].setup = setups[i];
    return verdict_on(members, {Averaged::change, 20}).members.back().factor;
  };
  EXPECT_EQ(factor_of_last(8, {1, 1, 1, 3}), 0);
  EXPECT_EQ(factor_of_last(4, {1, 1, 1, 3}), 1);
  EXPECT_EQ(factor_of_last(8, {1, 1, 3, 3}), 0.5);
  EXPECT_EQ(factor_of_last(8, {0, 0, 0, 3}), 0.5);
}

// Beside three members with setup 1 and updates of norm 1.
double factor_among_weights(Provenance member, double size_of_weights) {
  std::vector members(3, auto_member(1));
  for (Provenance& one : members) {
    one.setup = 1;
    one.tempo.value().stride.fastest_length = 1;
  }
  members.push_back(std::move(member));
  for (Provenance& one : members) one.sketch = Sketch{size_of_weights};
  return verdict_on(members, {Averaged::change, 20}).members.back().factor;
}

TEST(Influence, AnOutlierThatDataMayExplainOnlyCountsLess) {
  Provenance member = auto_member(100);
  member.setup = 1;
  EXPECT_EQ(factor_among_weights(member, 50), 0);
  EXPECT_DOUBLE_EQ(factor_among_weights(member, 200), 0.04);
  EXPECT_EQ(factor_among_weights(member, 1e5), 1);
  member.setup = 3;
  EXPECT_EQ(factor_among_weights(member, 1e5), 0);
}

TEST(Influence, OutliersDoNotVouchForEachOther) {
  std::vector members(3, auto_member(1000));
  for (Provenance& one : members) {
    one.sketch = Sketch{2000};
    one.gauges[update_gauge].usual = {1};
  }
  EXPECT_EQ(verdict_on(members, {Averaged::change, 20}).members[1].factor, 0);
  members[0].gauges[update_gauge].now = {1};
  EXPECT_LT(verdict_on(members, {Averaged::change, 20}).members[1].factor, 0.1);
}

TEST(Influence, LongStepsWithOtherSettingsCountLessEvenInASmallUpdate) {
  Provenance member = auto_member(1);
  member.setup = 3;
  for (const auto& [length, factor] : {std::pair(1.4F, 1.0), {3.0F, 0.25}, {6.0F, 0.0}}) {
    member.tempo.value().stride.fastest_length = length;
    EXPECT_DOUBLE_EQ(factor_among_weights(member, 200), factor);
  }
}

TEST(Influence, AProbationHoldsInTheLastAverage) {
  Provenance member = auto_member(10);
  member.tempo.reset();
  EXPECT_EQ(verdict_beside(member).factor, 1);
  member.strikes = 20;
  EXPECT_EQ(verdict_beside(member).factor, 0);
}

TEST(Influence, OnlyRepeatedOutliersBeginAProbationAndNormalUpdatesEndIt) {
  Provenance member = auto_member(0);
  const auto counts = [&member](double norm) {
    member.gauges[update_gauge].now.norm = norm;
    const MemberVerdict verdict = verdict_beside(member);
    member.strikes = strikes_after(member.strikes, verdict.conduct);
    return verdict.factor > 0;
  };
  EXPECT_FALSE(counts(100));
  for (int turn = 0; turn < 100; ++turn) EXPECT_TRUE(counts(10));
  EXPECT_FALSE(counts(100));
  for (int turn = 0; turn < 100; ++turn) EXPECT_FALSE(counts(3));
  for (int turn = 0; turn < 13; ++turn) EXPECT_TRUE(counts(1));
  EXPECT_TRUE(counts(3));
}

}  // namespace
}  // namespace moshpit
