#include "net/shortfall.hpp"

#include <gtest/gtest.h>

namespace moshpit {
namespace {

using namespace std::chrono_literals;

// How often a shortfall begins in 2 s, on a path of 50 ms that loses a packet at the start.
int shortfalls(Duration round_trip, std::uint64_t resent, Duration rests_after) {
  Shortfall shortfall;
  TcpProgress progress;
  progress.shortest_round_trip = 50ms;
  progress.round_trip = round_trip;
  progress.resent = resent;
  int count = 0;
  for (Duration time{0}; time < 2s; time += 10ms) {
    if (time == rests_after) shortfall.rest();
    if (shortfall.begins(progress, Time{} + time)) ++count;
  }
  return count;
}

TEST(Shortfall, IsALossWithoutAQueueWhileDataWaits) {
  EXPECT_EQ(shortfalls(55ms, 1448, 1s), 1);
  EXPECT_EQ(shortfalls(55ms, 0, 1s), 0) << "nothing is lost";
  EXPECT_EQ(shortfalls(80ms, 1448, 1s), 0) << "the link is full";
  EXPECT_EQ(shortfalls(55ms, 1448, 100ms), 0) << "the connection keeps up";
}

}  // namespace
}  // namespace moshpit
