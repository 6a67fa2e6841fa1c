#include <chrono>
#include <gtest/gtest.h>
#include <thread>

#include "moshpit/peer.hpp"

namespace moshpit {
namespace {

using namespace std::chrono_literals;

class ExtrasTest : public ::testing::Test {
 protected:
  static RunPlan plan() {
    RunPlan plan;
    plan.elements = 1;
    return plan;
  }

  Peer donor = Peer::start_run(plan(), {.listen = "127.0.0.1:0"}).value();
  Peer late = Peer::join_run(donor.invite(), "", 0, {.listen = "127.0.0.1:0"}).value();
};

TEST_F(ExtrasTest, ArriveWholeAtAnyLength) {
  constexpr std::size_t piece = std::size_t{1} << 20;
  for (const std::size_t size : {std::size_t{0}, std::size_t{5}, piece, 2 * piece + 1}) {
    std::string bytes(size, 'x');
    if (size > 0) bytes.back() = 'y';
    const std::jthread caller([&](const std::stop_token& stop) {
      while (!stop.stop_requested() && !donor.extras_are_wanted()) std::this_thread::yield();
      donor.offer_extras(bytes);
    });
    EXPECT_TRUE(late.download_extras(donor.id(), 60s).value() == bytes) << size;
  }
  EXPECT_FALSE(donor.extras_are_wanted());
}

TEST_F(ExtrasTest, ADonorThatOffersNoneIsGivenUp) {
  EXPECT_EQ(late.download_extras(donor.id(), 50ms).error().code(), ErrorCode::unreachable);
}

}  // namespace
}  // namespace moshpit
