#include "fleet/leader.hpp"

#include <array>
#include <gtest/gtest.h>
#include <utility>

#include "base/fingerprint.hpp"
#include "wire/provenance_messages.hpp"
#include "wire/ruling_messages.hpp"

namespace moshpit {
namespace {

using namespace std::chrono_literals;

// Peer 0 leads four members, itself included.
class LeaderTest : public ::testing::Test {
 protected:
  LeaderTest() {
    plan.elements = plan.changes = 4096;
    plan.steps = 100;
    for (std::size_t i = 0; i < peers.size(); ++i) {
      peers.at(i).id.bytes[0] = static_cast<std::byte>(i + 1);
      peers.at(i).addresses.emplace_back();
    }
  }

  void lead(Leader::Heritage heritage = {}) {
    leader.emplace(plan, peers[0].id, 1, Random(1), std::move(heritage), now);
  }
  void join(std::size_t peer, std::vector<Seal> seals = {}) {
    leader->hear(peers.at(peer), Join{true, true, {}, std::move(seals)}, 10ms, now);
  }
  void begin(std::uint64_t step, std::initializer_list<std::size_t> who) {
    for (const std::size_t peer : who)
      leader->hear(peers.at(peer), Ready{step, encode(note), 0, is_packed}, 10ms, now);
  }
  void wait(Duration duration) {
    for (const Time end = now + duration; now < end; now += 10ms) leader->tick({now, plan.steps});
    for (Letter& letter : leader->take_letters()) {
      if (const auto* const one = std::get_if<StepCall>(&letter.message)) call = *one;
      if (const auto* const one = std::get_if<Welcome>(&letter.message)) welcome = *one;
      const auto* const signal = std::get_if<Signal>(&letter.message);
      if (signal != nullptr && signal->kind == Signal::Kind::refuses) refused = signal->step;
    }
  }
  void make_steps(std::uint64_t last) {
    lead();
    join(0);
    for (std::uint64_t step = 1; step <= last; ++step) {
      begin(step, {0, 1, 2, 3});
      wait(100ms);
    }
    ASSERT_EQ(call.step, last);
  }
  Leader::Heritage heritage_of(std::uint64_t called) const {
    return {called, {}, {}, {peers[1].id, peers[2].id, peers[3].id}};
  }

  RunPlan plan;
  std::array<Contact, 4> peers;
  Provenance note;
  bool is_packed = true;
  Time now{};
  std::optional<Leader> leader;
  StepCall call;
  Welcome welcome;
  std::uint64_t refused = 0;
};

// Peers 0 and 1 have the best anchor, 2, and keep anchor 1. Peer 2 has less work.
class LeaderOfSides : public LeaderTest {
 protected:
  explicit LeaderOfSides(std::uint32_t fragments = 2) {
    plan.mode = TrainingMode::automatic;
    plan.fragments = fragments;
    note.tempo.emplace();
    note.sketch = Sketch{1};
    note.step_work = 1;
    make_steps(2);
  }

  // Returns whether peer 2 attends the next step. Peer 3 is level, or else a listener.
  bool admits(const Sketch& anchor, const Sketch& kept, bool has_listener) {
    const std::uint64_t step = call.step + 1;
    note.work = 10;
    note.sketch = Sketch{2};
    note.anchors.kept = {fingerprint_of(Sketch{1})};
    begin(step, {0, 1});
    if (!has_listener) begin(step, {3});
    note.work = 5;
    note.sketch = anchor;
    note.anchors.kept = {fingerprint_of(kept)};
    begin(step, {2});
    wait(4s);
    EXPECT_EQ(call.step, step);
    EXPECT_EQ(call.attendees + (refused == step ? 1 : 0), has_listener ? 3U : 4U);
    return refused != step;
  }
  bool merges() const { return decode_ruling(call.ruling, call.step).value_or(Ruling()).repairs; }
};

class LeaderOfFourFragments : public LeaderOfSides {
 protected:
  LeaderOfFourFragments() : LeaderOfSides(4) {}
};

TEST_F(LeaderOfFourFragments, AMergeGoesOnAfterAFragmentThatIsEqual) {
  ASSERT_TRUE(admits({1}, {1}, false));
  note.work = 10;
  note.sketch = Sketch{2};
  begin(call.step + 1, {0, 1, 2, 3});
  wait(3s);
  EXPECT_TRUE(admits({1}, {1}, true));
}

TEST_F(LeaderOfSides, APeerThatIsOnlyBehindIsMergedUnlessThatLeavesAListenerBehind) {
  EXPECT_FALSE(admits({1}, {0}, true));
  EXPECT_FALSE(merges());
  EXPECT_TRUE(admits({1}, {0}, false));
  EXPECT_TRUE(merges());
}

// The listener is a newcomer whose first note has come too late.
class LeaderOfANewcomer : public LeaderOfSides {
 protected:
  void replace_listener(const Join& first) {
    leader->remove(peers[3].id, false, now);
    peers[3].id.bytes[1] = std::byte{1};
    leader->hear(peers[3], first, 10ms, now);
    begin(call.step, {3});
  }
};

TEST_F(LeaderOfANewcomer, ADownloadedStateIsBehindAlreadyAndPreventsNoMerge) {
  replace_listener({.listens = true, .is_stepping = true});
  EXPECT_TRUE(admits({1}, {0}, true));
  EXPECT_TRUE(merges());
}

TEST_F(LeaderOfANewcomer, AReplayedStateIsNotLeftBehind) {
  replace_listener({.listens = true});
  EXPECT_FALSE(admits({1}, {0}, true));
}

TEST_F(LeaderOfSides, ASuccessorDoesNotTakeALateMemberForANewcomer) {
  lead(heritage_of(call.step));
  for (std::size_t peer = 0; peer < peers.size(); ++peer) join(peer);
  begin(call.step, {3});
  EXPECT_FALSE(admits({1}, {0}, true));
}

TEST_F(LeaderOfSides, NoMergeCutsTheLogOfAPeerThatWasSentAwayToReplayIt) {
  ASSERT_FALSE(admits({1}, {0}, true));
  leader->remove(peers[2].id, false, now);
  peers[2].id.bytes[1] = std::byte{1};  // another machine of its site
  EXPECT_FALSE(admits({1}, {0}, false));
  wait(20s);
  EXPECT_TRUE(admits({1}, {0}, false)) << "the first one may be dead";
}

TEST_F(LeaderOfSides, APeerWithWorkOfItsOwnIsAlwaysMerged) {
  EXPECT_TRUE(admits({3}, {1}, true));
  EXPECT_TRUE(merges());
}

TEST_F(LeaderOfSides, APeerWithoutACommonAnchorIsRepairedOnlyIfItKeepsComingBack) {
  for (int step = 0; step < 8; ++step) EXPECT_FALSE(admits({3}, {4}, false));
  EXPECT_TRUE(admits({3}, {4}, false));
}

TEST_F(LeaderOfSides, AMergeThatHasBegunGoesOn) {
  EXPECT_TRUE(admits({3}, {1}, false));
  EXPECT_TRUE(admits({1}, {0}, true));
}

TEST_F(LeaderOfSides, APeerIsMergedIfNoOtherCouldServeItsReplay) {
  peers[0].addresses.clear();
  peers[1].addresses.clear();
  EXPECT_TRUE(admits({1}, {0}, true));
}

class LeaderOfOneFragment : public LeaderOfSides {
 protected:
  LeaderOfOneFragment() : LeaderOfSides(1) {}
};

TEST_F(LeaderOfOneFragment, APeerThatIsBehindIsMerged) { EXPECT_TRUE(admits({1}, {0}, true)); }

TEST_F(LeaderTest, AMemberThatMissedACallIsAwaitedAgainOnlyInTheLastStep) {
  make_steps(97);
  begin(98, {0, 1, 2});
  wait(1s);
  begin(99, {0, 1, 2});
  wait(10ms);
  EXPECT_EQ(call.step, 99U);
  begin(100, {0, 1, 2});
  wait(2s);
  begin(100, {3});
  wait(10ms);
  EXPECT_EQ(call.step, 100U);
  EXPECT_EQ(call.attendees, 4U);
}

TEST_F(LeaderTest, AnAverageOfPlainValuesWaitsForASlowerCaller) {
  is_packed = false;
  make_steps(20);
  begin(21, {0, 1, 2});
  wait(3s);
  begin(21, {3});
  wait(10ms);
  EXPECT_EQ(call.step, 21U);
  EXPECT_EQ(call.attendees, 4U);
}

TEST_F(LeaderTest, AStepWaitsForItsOnlyReachableMember) {
  for (std::size_t i = 1; i < peers.size(); ++i) peers.at(i).addresses.clear();
  make_steps(20);
  begin(21, {1, 2, 3});
  wait(2s);
  begin(21, {0});
  wait(10ms);
  EXPECT_EQ(call.step, 21U);
  EXPECT_EQ(call.attendees, 4U);
}

TEST_F(LeaderTest, ASuccessorDoesNotCallASealedStepAgain) {
  lead(heritage_of(20));
  for (const std::size_t peer : {0U, 1U, 2U}) join(peer);
  join(3, {Seal{21, 7}});
  begin(21, {0, 1, 2});
  wait(10s);
  EXPECT_EQ(welcome.called, 21U);
  EXPECT_EQ(call.step, 0U);
}

TEST_F(LeaderTest, ASuccessorWaitsForAMemberThatNoticesTheLossLate) {
  lead(heritage_of(20));
  for (const std::size_t peer : {0U, 1U, 2U}) join(peer);
  wait(3s);
  join(3, {Seal{20, 7}});
  wait(10ms);
  EXPECT_EQ(welcome.seals.size(), 1U);
}

TEST_F(LeaderTest, ANoteBeyondAllLimitsDoesNotSpoilTheRuling) {
  plan.weight_limit = 1000;
  make_steps(1);
  begin(2, {0, 1, 2});
  note.weight = note.missed_samples = 1e308;
  begin(2, {3});
  wait(10ms);
  ASSERT_EQ(call.step, 2U);
  const auto ruling = decode_ruling(call.ruling, 2);
  ASSERT_TRUE(ruling);
  EXPECT_LT(ruling->samples, 1e6);
}

}  // namespace
}  // namespace moshpit
