#include <algorithm>
#include <gtest/gtest.h>
#include <map>
#include <memory>
#include <set>

#include "sim/training/auto_fleet.hpp"
#include "test/support/fleet_frames.hpp"
#include "wire/chunk.hpp"

namespace moshpit::sim {
namespace {

using namespace std::chrono_literals;

// Checks that all peers that apply a step hold the same state after it, without any repair.
class Leadership : public ::testing::Test {
 protected:
  static constexpr std::size_t peers = 6;

  void start() {
    states.clear();
    is_started = false;
    FleetOptions options{.speeds = std::vector(peers, 1.0), .steps = 2000, .network = slow_links()};
    options.on_step = [this](std::size_t peer, const StepReport& report) {
      if (report.rounds.empty() || report.rounds[0].view.count() < 2) return;
      const std::vector<float> state = fleet->peer(peer).state();
      if (states.try_emplace(report.step, state).first->second != state) ++unequal;
      if (peer != other(1)) return;
      group = report.rounds[0].view.count();
      longest_step = std::max(longest_step, report.duration);
    };
    fleet = std::make_unique<AutoFleet>(options);
    fleet->world().on_delivery(
        [this](Time, const Host& from, const Host& to, ByteView frame) { see(from, to, frame); });
    fleet->run_for(5s);
    is_started = true;
    longest_step = 0s;
  }

  void see(const Host& from, const Host& to, ByteView frame) {
    if (decode_chunk(frame)) ++repair_frames;
    if (!fleet_message_in<Seal>(frame)) return;
    sealed_at = &to;
    while (!is_started && &host(leader) != &from) leader = other(1);
  }

  Host& host(std::size_t peer) { return fleet->world().host(peer); }
  std::size_t other(std::size_t after_leader) const { return (leader + after_leader) % peers; }

  Time await_seal() {
    sealed_at = nullptr;
    fleet->world().run_until([this] { return sealed_at != nullptr; }, fleet->world().now() + 5s);
    return fleet->world().now();
  }

  void expect_equal_group_of(std::size_t size, Duration after) {
    fleet->run_for(after);
    group = 0;
    fleet->run_for(2s);
    EXPECT_EQ(group, size);
    EXPECT_EQ(unequal, 0);
    EXPECT_EQ(repair_frames, 0);
  }

  std::unique_ptr<AutoFleet> fleet;
  std::map<std::uint64_t, std::vector<float>> states;
  std::size_t leader = 0;  // the first one
  bool is_started = false;
  const Host* sealed_at = nullptr;
  std::size_t group = 0;
  Duration longest_step{0};
  int unequal = 0;
  int repair_frames = 0;
};

TEST(MoreThanAGroup, AllContributeAndStayEqualWhileSomeDie) {
  constexpr std::size_t peers = 360;
  std::unique_ptr<AutoFleet> fleet;
  std::map<std::uint64_t, std::vector<float>> states;
  std::set<std::pair<std::size_t, std::uint64_t>> counted;  // a peer and a fragment
  int unequal = 0;
  FleetOptions options{.speeds = std::vector(peers, 0.25), .steps = 2000};
  options.model = [](Random data) { return std::make_unique<StudentModel>(1, data, 32); };
  options.on_step = [&](std::size_t peer, const StepReport& report) {
    if (report.rounds.empty() || report.rounds[0].chunks.empty()) return;
    const RoundReport& round = report.rounds[0];
    const std::vector<float> state = fleet->peer(peer).state();
    if (states.try_emplace(report.step, state).first->second != state) ++unequal;
    for (const ChunkReport& chunk : round.chunks) {
      if (chunk.contributors[round.self]) counted.emplace(peer, report.step % 4);
    }
  };
  fleet = std::make_unique<AutoFleet>(options);
  fleet->run_for(3s);
  for (std::size_t peer = 10; peer < peers; peer += 36) {
    fleet->world().host(peer).crash();
    fleet->world().host(peer + 1).vanish();
  }
  counted.clear();
  fleet->run_for(8s);
  EXPECT_EQ(unequal, 0);
  EXPECT_EQ(counted.size(), 4 * (peers - 20));
}

TEST_F(Leadership, AKilledLeaderIsReplacedAtOnce) {
  start();
  host(leader).crash();
  expect_equal_group_of(peers - 1, 2s);
  EXPECT_LT(longest_step, 1s);
}

// The successor may be any member, and would have the seal without being told.
TEST_F(Leadership, ASealThatHasReachedOneMemberHoldsForAll) {
  start();
  const Time arrival = await_seal();
  for (const std::size_t reached : {1U, 2U}) {
    start();
    fleet->world().run_until(arrival - 1ms);
    std::vector<Host*> others;
    for (std::size_t i = 1; i < peers; ++i) {
      if (i != reached) others.push_back(&host(other(i)));
    }
    fleet->world().split(std::vector{&host(leader)}, others);
    await_seal();
    ASSERT_EQ(sealed_at, &host(other(reached)));
    host(leader).vanish();
    expect_equal_group_of(peers - 1, 6s);
  }
}

TEST_F(Leadership, ASilentOwnerIsLeftOutLongBeforeItsLinkCloses) {
  start();
  host(other(2)).vanish();
  expect_equal_group_of(peers - 1, 3s);
  EXPECT_LT(longest_step, 1500ms);
}

TEST_F(Leadership, AMemberThatStandsStillAppliesItsStepsLater) {
  start();
  host(other(2)).freeze();
  fleet->run_for(1500ms);
  host(other(2)).thaw();
  expect_equal_group_of(peers, 4s);
  EXPECT_EQ(fleet->peer(other(2)).auto_training().mishaps().batches_lost, 0);
}

TEST_F(Leadership, AMemberWithoutAPathToTheLeaderGetsAnotherOne) {
  start();
  fleet->world().split(std::vector{&host(leader)}, std::vector{&host(other(2))});
  fleet->run_for(40s);
  unequal = repair_frames = 0;
  expect_equal_group_of(peers, 2s);
}

}  // namespace
}  // namespace moshpit::sim
