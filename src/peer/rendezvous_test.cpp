// Scenarios for a pre-made invite, under the checker of test/support/meeting_world.hpp.
#include "peer/rendezvous.hpp"

#include <gtest/gtest.h>

#include "base/sanitized.hpp"
#include "test/support/meeting_world.hpp"

namespace moshpit {
namespace {

using namespace std::chrono_literals;

// Eight machines behind unequal links, with one to three meeting points. Each of these is a
// trainer, a peer that never trains, or down; but one is up. Some of the others are behind NAT.
class Fleet {
 public:
  static constexpr std::size_t size = 8;

  explicit Fleet(std::uint64_t seed)
      : random_(seed),
        points_(1 + random_.below(3)),
        sure_point_(random_.below(points_)),
        meeting_(seed, machines(), points_, {.latency_max = 80ms, .loss = 0.002}) {}

  // Returns the newest checkpoint. The last machine may have another plan.
  std::uint64_t start_all(bool with_checkpoints) {
    std::uint64_t newest = 0;
    for (std::size_t i = 0; i < size; ++i) {
      const bool is_down = i < points_ && i != sure_point_ && one_in(2);
      if (is_down) continue;
      MachineRole role;
      role.never_trains = i < points_ && one_in(2);
      role.has_odd_plan = i == size - 1 && one_in(2);
      const bool has_checkpoint = with_checkpoints && !role.never_trains && !role.has_odd_plan;
      if (has_checkpoint) role.checkpoint_step = random_.below(1000);
      newest = std::max(newest, role.checkpoint_step);
      meeting_.start(i, role, std::chrono::milliseconds(random_.below(1000)));
    }
    meeting_.run_for(45s);
    return newest;
  }

  void kill_all() {
    for (std::size_t i = 0; i < size; ++i) meeting_.kill(i, one_in(2));
  }

  // As a trainer with an empty disk, while no other meeting point knows of the run.
  const MeetingProgram& replace_meeting_point() {
    for (std::size_t i = 0; i < points_; ++i) meeting_.kill(i, one_in(2));
    meeting_.start(sure_point_, {}, std::chrono::milliseconds(random_.below(20'000)));
    meeting_.run_for(60s);
    return meeting_.program(sure_point_);
  }

  const MeetingWorld& meeting() const { return meeting_; }

 private:
  bool one_in(std::uint64_t times) { return random_.below(times) == 0; }

  std::vector<sim::HostOptions> machines() {
    std::vector<sim::HostOptions> all(size);
    for (std::size_t i = points_ + 1; i < size; ++i) {
      all[i].outbound_only = one_in(3);
      all[i].unaware = all[i].outbound_only && one_in(2);
    }
    return all;
  }

  Random random_;
  std::size_t points_;
  std::size_t sure_point_;
  MeetingWorld meeting_;
};

TEST(Rendezvous, AFleetMakesOneRunAndResumesItFromTheNewestCheckpoint) {
  const std::uint64_t seeds = sanitized ? 5 : 40;
  for (std::uint64_t seed = 1; seed <= seeds; ++seed) {
    SCOPED_TRACE(testing::Message() << "seed " << seed);
    Fleet fleet(seed);
    std::uint64_t newest = 0;
    for (const bool with_checkpoints : {false, true}) {
      fleet.kill_all();
      newest = fleet.start_all(with_checkpoints);
      ASSERT_EQ(fleet.meeting().violation(newest), "");
      ASSERT_EQ(fleet.meeting().starters(), 1u);
    }
    ASSERT_FALSE(fleet.replace_meeting_point().status().started_the_run);
    ASSERT_EQ(fleet.meeting().violation(newest), "");
  }
}

TEST(Rendezvous, MachinesWaitForAMeetingPointAndSaySo) {
  MeetingWorld meeting(1, {{}, {}, {}}, 1);
  meeting.start(1, {.checkpoint_step = 7});
  meeting.start(2);
  meeting.run_for(10min);
  EXPECT_TRUE(meeting.violation(7).starts_with("machine 1 still waits: Waiting for a meeting"));
  meeting.start(0);
  meeting.run_for(30s);
  EXPECT_EQ(meeting.violation(7), "");
  EXPECT_TRUE(meeting.program(1).status().started_the_run);
}

TEST(Rendezvous, AMeetingPointThatNeverTrainsOutlivesTheRun) {
  MeetingWorld meeting(1, {{}, {}, {}}, 1);
  meeting.start(0, {.never_trains = true});
  meeting.run_for(10min);
  for (const std::uint64_t step : {0u, 30u}) {
    meeting.start(1);
    meeting.start(2, {.checkpoint_step = step}, 3s);
    meeting.run_for(45s);
    EXPECT_EQ(meeting.violation(step), "");
    EXPECT_EQ(meeting.starters(), 1u);
    meeting.kill(1);
    meeting.kill(2);
  }
}

TEST(Rendezvous, ALateMachineWithANewerCheckpointJoinsAtItsOwnStep) {
  MeetingWorld meeting(1, {{}, {}}, 1);
  meeting.start(0, {.checkpoint_step = 3});
  meeting.start(1, {.checkpoint_step = 500}, 1min);
  meeting.run_for(90s);
  EXPECT_EQ(meeting.starters(), 1u);
  EXPECT_EQ(meeting.program(1).step(), 500u);
}

TEST(Rendezvous, MeetingPointsThatAreCutOffMakeTwoRunsWhichMergeLater) {
  MeetingWorld meeting(1, {{}, {}, {}, {}}, 2);
  sim::World& world = meeting.world;
  world.split({&world.host(0), &world.host(2)}, {&world.host(1), &world.host(3)});
  for (std::size_t i = 0; i < 4; ++i) meeting.start(i);
  meeting.run_for(1min);
  EXPECT_EQ(meeting.starters(), 2u);
  EXPECT_EQ(meeting.violation(0), "machine 0 sees 2 of 4 trainers");
  world.heal();
  meeting.run_for(1min);
  EXPECT_EQ(meeting.violation(0), "");
}

}  // namespace
}  // namespace moshpit
