#include "net/pace.hpp"

#include <algorithm>
#include <cmath>
#include <deque>
#include <gtest/gtest.h>

namespace moshpit {
namespace {

using namespace std::chrono_literals;

// A line with a queue, and five links on which a peer sends as fast as it may. What it learns of
// both is a round trip old. In seconds and bytes.
class Line {
 public:
  Line(double bytes_per_second, double longest_queue, double round_trip)
      : rate_(bytes_per_second), longest_queue_(longest_queue), round_trip_(round_trip) {}

  void becomes(double bytes_per_second) { rate_ = bytes_per_second; }
  // The peer sends in this part of each second.
  void sends(double part) { sends_ = part; }

  // And forgets what it saw before.
  void run(double duration) {
    used_ = lost_ = queued_ = 0;
    for (double since = 0; since < duration; since += step) pass();
    used_ /= rate_ * duration;
    lost_ /= rate_ * duration;
  }

  double pace() const { return static_cast<double>(pace_.bytes_per_second()) / rate_; }
  double used() const { return used_; }
  double lost() const { return lost_; }
  double queued() const { return queued_; }  // at most

 private:
  static constexpr double step = 0.01;
  struct News {
    double comes;
    double delivered;
    double queue;
    double lost;
  };

  void pass() {
    time_ += step;
    const double wanted = pace() > 0 ? pace() : 2;  // TCP takes more than there is
    const double came = is_sending() ? wanted * step : 0;
    const double room = longest_queue_ - queue_ + step;
    const double taken = std::min(came, room);
    queue_ = std::max(0.0, queue_ + taken - step);
    used_ += taken * rate_;
    lost_ += (came - taken) * rate_;
    queued_ = std::max(queued_, queue_);
    sent_ += taken * rate_;
    const double comes = time_ + round_trip_ + queue_;
    if (taken > 0) news_.push_back({comes, taken * rate_, queue_, (came - taken) * rate_});
    hear();
  }

  bool is_sending() const { return time_ - std::floor(time_) < sends_; }

  void hear() {
    while (!news_.empty() && news_.front().comes <= time_) {
      const News& one = news_.front();
      look_.delivered += static_cast<std::uint64_t>(one.delivered);
      look_.resent += static_cast<std::uint64_t>(one.lost);
      look_.lossy = look_.resent > 0 ? 5 : 0;
      look_.queue = from_seconds(one.queue);
      look_.busy = 5;
      news_.pop_front();
    }
    const Time now = Time{} + from_seconds(time_);
    if (now < looked_ + Pace::between_looks) return;
    looked_ = now;
    look_.under_way = news_.empty() ? 0 : 5;
    look_.waited = pace() > 0 && is_sending();
    look_.sent = static_cast<std::uint64_t>(std::exchange(sent_, 0));
    pace_.see(std::exchange(look_, {}), now);
  }

  double rate_;
  double longest_queue_;
  double round_trip_;
  double sends_ = 1;
  double time_ = 3600;
  double queue_ = 0;
  double sent_ = 0;
  double used_ = 0;
  double lost_ = 0;
  double queued_ = 0;
  std::deque<News> news_;
  LineLook look_;
  Time looked_{};
  Pace pace_;
};

TEST(Pace, FillsALineAndLosesNothing) {
  for (const double rate : {1e6, 2.5e6, 100e6}) {
    for (const double round_trip : {0.02, 0.15, 0.3}) {
      Line line(rate, 0.2, round_trip);
      line.run(20);
      EXPECT_LT(line.lost(), 0.1) << "until it begins";
      line.run(20);
      EXPECT_GT(line.used(), 0.97) << rate << " " << round_trip;
      EXPECT_EQ(line.lost(), 0) << rate << " " << round_trip;
      EXPECT_LT(line.queued(), 0.1) << rate << " " << round_trip;
    }
  }
}

TEST(Pace, ALongQueueIsKeptShortBeforeAnythingIsLost) {
  Line line(12.5e6, 100, 0.05);
  line.run(3);
  line.run(10);
  EXPECT_GT(line.used(), 0.97);
  EXPECT_LT(line.queued(), 0.1);
}

TEST(Pace, ALineThatLosesBeforeItIsSeenToBeFullIsNearlyFilled) {
  Line line(2.5e6, 0.01, 0.05);
  line.run(20);
  line.run(20);
  EXPECT_GT(line.used(), 0.8);
  EXPECT_LT(line.lost(), 0.02);
}

TEST(Pace, FollowsALineThatChanges) {
  Line line(2.5e6, 0.2, 0.15);
  line.run(20);
  line.becomes(1e6);
  line.run(5);
  line.run(10);
  EXPECT_GT(line.used(), 0.97);
  EXPECT_EQ(line.lost(), 0);
  line.becomes(20e6);
  line.run(5);
  line.run(10);
  EXPECT_GT(line.used(), 0.97);
  EXPECT_EQ(line.lost(), 0);
}

// As rounds have them.
TEST(Pace, PausesDoNotMakeALineSlower) {
  Line line(2.5e6, 0.2, 0.15);
  line.sends(0.5);
  line.run(20);
  for (int i = 0; i < 20; ++i) {
    line.run(1);
    EXPECT_GT(line.pace(), 0.75);
    EXPECT_EQ(line.lost(), 0);
  }
}

TEST(Pace, WhoHardlySentForAnHourKnowsItsLineAllTheSame) {
  Line line(2.5e6, 0.2, 0.15);
  line.run(20);
  line.sends(0.01);
  line.run(3600);
  EXPECT_GT(line.pace(), 0.9);
  line.sends(1);
  line.run(5);
  EXPECT_GT(line.used(), 0.95);
}

LineLook one_look(std::size_t busy, Duration queue) {
  LineLook look;
  look.sent = look.delivered = 50'000;
  look.busy = look.under_way = busy;
  look.queue = queue;
  look.lossy = busy;
  look.resent = 5000;
  return look;
}

TEST(Pace, AQueueThatStaysIsSomebodyElsesAndLeftToTcpForAWhile) {
  Pace pace;
  Time now = Time{} + 1h;
  const auto pass = [&](Duration duration) {
    const Time end = now + duration;
    for (; now < end; now += Pace::between_looks) pace.see(one_look(5, 150ms), now);
  };
  pass(3s);
  EXPECT_GT(pace.bytes_per_second(), 0u);
  pass(2s);
  EXPECT_EQ(pace.bytes_per_second(), 0u);
  pass(10s);
  EXPECT_GT(pace.bytes_per_second(), 0u);
}

TEST(Pace, LossesThatStayAreTheLinesAndLeftToTcpForAWhile) {
  Pace pace;
  Time now = Time{} + 1h;
  std::size_t left_to_tcp = 0;
  for (int i = 0; i < 1000; ++i) {
    pace.see(one_look(5, 1ms), now += Pace::between_looks);
    if (pace.bytes_per_second() == 0) ++left_to_tcp;
  }
  EXPECT_GT(left_to_tcp, 600u);
}

TEST(Pace, ALineThatIsNotKnownYetHasNone) {
  Pace pace;
  Time now = Time{} + 1h;
  pace.see(one_look(5, 150ms), now);
  EXPECT_EQ(pace.bytes_per_second(), 0u);
  for (int i = 0; i < 10; ++i) pace.see(one_look(5, 50ms), now += Pace::between_looks);
  EXPECT_GT(pace.bytes_per_second(), 500'000u);
}

TEST(Pace, WhatOneLinkAloneLosesIsLostAtItsOtherEnd) {
  Pace pace;
  Time now = Time{} + 1h;
  for (int i = 0; i < 100; ++i) pace.see(one_look(1, 500ms), now += Pace::between_looks);
  EXPECT_EQ(pace.bytes_per_second(), 0u);
}

TEST(Pace, TheQueueOfAPeersOnlyLinkIsKeptShortToo) {
  Pace pace;
  Time now = Time{} + 1h;
  LineLook look = one_look(1, 25ms);
  look.has_one_link = true;
  for (int i = 0; i < 10; ++i) pace.see(look, now += Pace::between_looks);
  EXPECT_GT(pace.bytes_per_second(), 0u);
}

TEST(Pace, ALineThatLosesALittleAndHasNoQueueIsLeftToTcp) {
  Pace pace;
  Time now = Time{} + 1h;
  LineLook look = one_look(5, 1ms);
  look.resent = 500;
  for (int i = 0; i < 100; ++i) pace.see(look, now += Pace::between_looks);
  EXPECT_EQ(pace.bytes_per_second(), 0u);
}

}  // namespace
}  // namespace moshpit
