// Peers that are behind, new or on a slow link, in simulated runs of auto mode.
#include <gtest/gtest.h>
#include <memory>

#include "sim/training/auto_fleet.hpp"
#include "wire/chunk.hpp"
#include "wire/replica_messages.hpp"

namespace moshpit::sim {
namespace {

using namespace std::chrono_literals;

class Rejoining : public ::testing::Test {
 protected:
  static constexpr std::uint64_t model_bytes = 16384 * sizeof(float);

  void start(FleetOptions options = {}) {
    options.steps = 600;
    options.network = slow_links();
    options.on_step = [this](std::size_t peer, const StepReport& report) {
      if (peer != 0 || report.rounds.empty()) return;
      group = report.rounds[0].view.count();
      longest_step = std::max(longest_step, report.duration);
    };
    fleet = std::make_unique<AutoFleet>(options);
    fleet->run_for(5s);
    fleet->world().on_delivery([this](Time, const Host&, const Host&, ByteView frame) {
      const auto chunk = decode_chunk(frame);
      if (chunk && chunk->header.codec == Codec::fp32) ++repair_frames;
      const auto update =
          frame.size() > envelope_size ? decode_piece_update(payload_of(frame)) : std::nullopt;
      if (update) fp32_bytes += update->values.size();
    });
  }

  // A check, which compares the replicas exactly, comes once in 16 periods.
  void expect_all_back_without_repair(Duration within) {
    fleet->run_for(within);
    EXPECT_EQ(group, 4U);
    fleet->run_for(20 * period());
    EXPECT_EQ(repair_frames, 0);
    EXPECT_LT(longest_step, 3s);
    EXPECT_EQ(fleet->peer(0).waited(), 0s);
  }

  Duration period() { return fleet->peer(0).auto_training().cadence().value().period; }

  std::unique_ptr<AutoFleet> fleet;
  std::size_t group = 0;
  Duration longest_step{0};
  int repair_frames = 0;
  std::uint64_t fp32_bytes = 0;
};

TEST_F(Rejoining, APeerThatMissesStepsReplaysThem) {
  start();
  fleet->world().host(3).freeze();
  fleet->run_for(4s);  // until its links have closed, or it would get the results on them
  ASSERT_EQ(group, 3U);
  fleet->world().host(3).thaw();
  longest_step = 0s;
  expect_all_back_without_repair(6s);
  EXPECT_LE(fp32_bytes, model_bytes / 2) << "only the fragments of the rounds that it was in";
}

TEST_F(Rejoining, ANewcomerDownloadsOnceWhileTheOthersGoOn) {
  start();
  fleet->replace(3);
  expect_all_back_without_repair(10s);
  EXPECT_EQ(fp32_bytes, model_bytes);
}

TEST_F(Rejoining, ANewcomerOutlivesADonor) {
  start({.speeds = {1, 1, 1, 1, 1}});
  fleet->replace(3);
  fleet->run_for(2s);
  ASSERT_GT(fp32_bytes, 0U);
  fleet->world().host(4).crash();
  expect_all_back_without_repair(10s);
}

TEST_F(Rejoining, ASlowLinkSetsNoPaceAndGetsTheFinalModel) {
  start({.speed_of_last_link = 0.06});
  fleet->run_for(25s);
  EXPECT_EQ(group, 3U);
  EXPECT_LT(period(), 1s);
  for (const std::size_t sponsor : {0, 1, 2}) {
    fleet->replace(sponsor);
    fleet->run_for(20s);
  }
  EXPECT_EQ(group, 3U);
  ASSERT_TRUE(fleet->finish());
  EXPECT_TRUE(fleet->model(3).parameters() == fleet->model(0).parameters());
}

TEST_F(Rejoining, AFollowerReturnsWhenItsLinkHasRecovered) {
  start();
  fleet->world().clog(fleet->world().host(3), 16);
  ASSERT_TRUE(fleet->world().run_until([this] { return fleet->peer(3).shared().is_outside(); },
                                       fleet->world().now() + 60s));
  fleet->run_for(5s);
  fleet->world().heal();
  longest_step = 0s;
  expect_all_back_without_repair(25s);
}

}  // namespace
}  // namespace moshpit::sim
