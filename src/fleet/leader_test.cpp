#include "fleet/leader.hpp"

#include <array>
#include <gtest/gtest.h>
#include <utility>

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
};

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
