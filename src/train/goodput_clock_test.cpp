#include "train/goodput_clock.hpp"

#include <chrono>
#include <gtest/gtest.h>

namespace moshpit {
namespace {

TEST(GoodputClock, APauseIsNoPartOfTheTime) {
  const Time began = RealLoop::now();
  GoodputClock clock;
  Duration paused{0};
  clock.skip([&] {
    const Time pause_began = RealLoop::now();
    while (paused < std::chrono::milliseconds(1)) paused = RealLoop::now() - pause_began;
  });
  const double counted = clock.use(0).total();
  EXPECT_LE(counted, seconds(RealLoop::now() - began - paused));
}

}  // namespace
}  // namespace moshpit
