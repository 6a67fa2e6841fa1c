#include "wire/health_messages.hpp"

#include <chrono>
#include <gtest/gtest.h>
#include <limits>

#include "wire/directory_messages.hpp"
#include "wire/train_messages.hpp"

namespace moshpit {
namespace {

using namespace std::chrono_literals;

PeerHealth usual_health() {
  PeerHealth health;
  health.name = "gpu-17";
  health.total = {5000, 4990, 300s, 900s};
  health.recent = {20, 19, 1s, 4s};
  health.usual_matching = 40ms;
  health.largest_group = 4;
  health.bytes_sent = 80'000'000'000;
  health.bytes_received = 81'000'000'000;
  health.awaited = {{1, 900ms}, {2, 800ms}, {3, 700ms}};
  health.checkpoint_age = 42s;
  health.checkpoint_step = 4900;
  return health;
}

TEST(HealthMessages, ArriveInAProgressRecord) {
  Progress progress;
  EXPECT_EQ(decode_progress(encode(progress))->health, PeerHealth());
  progress.health = usual_health();
  EXPECT_LT(encode(progress.health).size(), 128U);
  progress.health.activity = Activity::finishing;
  progress.health.activity_time = 3s;
  progress.health.waiting_for = "a peer";
  progress.health.steps_apart = 2;
  progress.health.unreached = {{7, "[::1]:4000", true}};
  progress.health.member = "alice";
  progress.health.invited_after = 3;
  progress.health.merged_samples = 1e15 + 1;
  progress.health.work_overdue = 12s;
  progress.health.sent_bytes_per_second = 1e6;
  EXPECT_EQ(decode_progress(encode(progress))->health, progress.health);
}

TEST(HealthMessages, TheLongestRecordFitsIntoTheDirectory) {
  constexpr auto most = std::numeric_limits<std::uint64_t>::max();
  const std::string text(5000, 'x');
  const RoundTotals totals{most, most, Duration::max(), Duration::max()};
  Progress progress{most, most, 1, std::string(64, '*'), 1, 1, true, {}, most, most, most};
  progress.lost.assign(Progress::most_lost, {PeerId(), most, LossReason::refused});
  progress.health = {text,
                     Activity::finishing,
                     Duration::max(),
                     text,
                     totals,
                     totals,
                     Duration::max(),
                     256,
                     most,
                     most,
                     most,
                     {},
                     {},
                     Duration::max(),
                     most};
  progress.health.awaited.assign(100, {most, Duration::max()});
  progress.health.unreached.assign(100, {most, text, true});
  EXPECT_LE(encode(progress).size(), record_value_limit);
  EXPECT_FALSE(decode_progress(encode(progress))->health.unreached.empty());
  progress.health.site = progress.health.member = text;
  progress.health.cadence = {Duration::max(), Duration::max(), Codec::int4, CadenceLimit::cpu,
                             most};
  progress.health.time_use.seconds.fill(1);
  progress.health.position = progress.health.invited_after = most;
  progress.health.average_age = progress.health.work_overdue = Duration::max();
  progress.health.merged_samples = progress.health.sent_bytes_per_second = 1;
  EXPECT_LE(encode(progress).size(), record_value_limit);
}

TEST(HealthMessages, TextFromOthersIsMadePlain) {
  PeerHealth health;
  health.name = health.waiting_for = "a#b";
  health.unreached = {{1, "a#b"}};
  Bytes bytes = encode(health);
  std::ranges::replace(bytes, std::byte{'#'}, std::byte{0x1b});
  const auto read = decode_health(bytes);
  ASSERT_TRUE(read);
  EXPECT_EQ(read->name, "a?b");
  EXPECT_EQ(read->waiting_for, "a?b");
  EXPECT_EQ(read->unreached.at(0).address, "a?b");
}

TEST(HealthMessages, ImpossibleFiguresAreNotBelieved) {
  PeerHealth health;
  health.recent = {2, 3};
  EXPECT_EQ(decode_health(encode(health))->recent.complete, 2U);
  health.activity = static_cast<Activity>(9);
  EXPECT_FALSE(decode_health(encode(health)));
}

}  // namespace
}  // namespace moshpit
