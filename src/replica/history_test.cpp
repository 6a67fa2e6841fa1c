#include "replica/history.hpp"

#include <chrono>
#include <gtest/gtest.h>

#include "base/norms.hpp"
#include "replica/merge_terms.hpp"

namespace moshpit {
namespace {

using namespace std::chrono_literals;

// One fragment. The anchor with which step s begins has the fingerprint s.
class HistoryTest : public ::testing::Test {
 protected:
  AnchorNews begin_step() {
    ++step;
    return anchors.step_begins(0, {{}, step, 0, step, step});
  }
  void step_with(std::vector<History::Attendee> others) {
    begin_step();
    anchors.step_ended(0, {{}, step, 0, step, step}, others, false);
    anchors.look_for_absent(links, Time{} + 1s * step);
  }
  void steps_alone(int count) {
    for (int i = 0; i < count; ++i) step_with({});
  }
  void healthy_step() { step_with({{other, true, true, {.settled_until = step}}}); }
  std::vector<std::uint64_t> kept() {
    std::vector<std::uint64_t> fingerprints;
    for (const StepAnchor& one : anchors.kept(0)) fingerprints.push_back(one.fingerprint);
    return fingerprints;
  }

  using Fingerprints = std::vector<std::uint64_t>;
  History anchors{RunPlan()};
  Holders::Links links;
  PeerId other;
  std::uint64_t step = 0;
};

TEST_F(HistoryTest, AHealthyGroupKeepsOnlyTheLatest) {
  for (int i = 0; i < 5; ++i) healthy_step();
  EXPECT_EQ(kept(), Fingerprints{5});
}

TEST_F(HistoryTest, APeerThatIsCutOffMayHaveEndedItsLastStepOrNot) {
  healthy_step();
  links.silent = {other};
  step_with({});
  links.silent = {};
  steps_alone(150);
  EXPECT_EQ(kept(), (Fingerprints{2, 1}));
  EXPECT_TRUE(anchors.take_given_up({&other, 1}).empty());
  steps_alone(60);
  EXPECT_EQ(kept(), Fingerprints{});
  EXPECT_EQ(anchors.take_given_up({&other, 1}).at(other), 1U);
}

TEST_F(HistoryTest, AStepThatWentWrongElsewhereKeepsItsAnchor) {
  healthy_step();
  step_with({{other, false, false, {.settled_until = 1, .spoilt_step = 1}}});
  EXPECT_EQ(kept(), (Fingerprints{2, 1}));
}

TEST_F(HistoryTest, AStepWithoutARecentMemberMayHaveGoneOtherwiseThere) {
  healthy_step();
  links.silent = {other};
  steps_alone(20);
  const std::uint64_t spoilt = begin_step().spoilt_step;
  EXPECT_GE(spoilt, 3U) << "two steps can be under way";
  EXPECT_LT(spoilt, 10U) << "or the others would keep an anchor more for all of an outage";
}

TEST_F(HistoryTest, OnlyTheAnchorsOfAMissingPeerAreSeldomNeeded) {
  const auto seldom_needed = [&] {
    anchors.note(
        {.step = step, .values = {}, .more = {Values{1}, Values{2}}, .work_by_fragment = {1}},
        std::nullopt);
    return anchors.seldom_needed().size();
  };
  for (int i = 0; i < 20; ++i) healthy_step();
  EXPECT_EQ(seldom_needed(), 0U);
  links.silent = {other};
  steps_alone(3);
  EXPECT_EQ(seldom_needed(), 0U);
  steps_alone(3);
  EXPECT_EQ(seldom_needed(), 2U);
}

TEST_F(HistoryTest, AKilledPeerIsSoonForgotten) {
  healthy_step();
  steps_alone(20);
  EXPECT_EQ(kept(), Fingerprints{});
  EXPECT_FALSE(anchors.keeps_any());
}

TEST_F(HistoryTest, AReplayKeepsTheAnchorThatItBeganWithUntilItsHoldersAreBack) {
  healthy_step();
  RunState base;
  base.more = {Values(std::vector{1.0F, 2.0F})};
  base.work_by_fragment = {0};
  anchors.set_base(base);
  anchors.replayed();
  anchors.replayed();
  EXPECT_EQ(begin_step().kept, (Fingerprints{fingerprint_of(sketch_of(base.more[0])), 1}));
  healthy_step();
  EXPECT_EQ(kept(), Fingerprints{3});
}

// It has taken their results after a pause, and they have kept only the anchor from before that.
TEST_F(HistoryTest, APeerThatIsOnlyBehindDoesNotWeighWithTheOthersWork) {
  std::vector<PeerId> ids(4);
  std::vector<Provenance> members(ids.size());
  for (std::size_t i = 0; i < ids.size(); ++i) {
    ids[i].bytes[0] = static_cast<std::byte>(i);
    members[i].sketch = i == 0 ? Sketch{1} : Sketch{2};
    members[i].work = i == 0 ? 500 : 900;
    members[i].tempo = Tempo();
    members[i].anchors.kept = {100};
  }
  const auto weight = [&] {
    std::vector<StepAnchor> own{{{}, fingerprint_of(members[0]), 500}, {{}, 100, 100}};
    anchors.name_holders(0, own, ids);
    return merge_terms(members, own, 1).value().weight;
  };
  step_with({{ids[1], true, true}, {ids[2], true, true}});
  EXPECT_LT(weight(), 1);
  step_with({{ids[1], true, true}});
  EXPECT_EQ(weight(), 400) << "one peer has gone over to them";
}

TEST(MergeTerms, ASideWeighsItsWorkSinceTheNewestCommonAnchor) {
  std::vector<Provenance> members(3);
  for (Provenance& one : members) {
    one.sketch = Sketch{1};
    one.tempo = Tempo();
    one.anchors.kept = {30, 20, 10};
  }
  members[2].sketch = Sketch{2};
  members[2].anchors.kept = {20, 10};
  const std::vector<StepAnchor> own{{{}, fingerprint_of(members[0]), 900, 9},
                                    {{}, 30, 300, 3},
                                    {{}, 20, 200, 2},
                                    {{}, 10, 100, 1}};
  const MergeTerms terms = merge_terms(members, own, 1).value();
  EXPECT_EQ(terms.base.fingerprint, 20U);
  EXPECT_EQ(terms.weight, 350);
  members[2].anchors.kept = {5};
  EXPECT_FALSE(merge_terms(members, own, 1));
  members[2].sketch = members[0].sketch;
  EXPECT_FALSE(merge_terms(members, {}, 1)) << "as on a grid";
}

}  // namespace
}  // namespace moshpit
