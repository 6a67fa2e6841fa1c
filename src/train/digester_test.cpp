#include "train/digester.hpp"

#include <chrono>
#include <gtest/gtest.h>
#include <utility>
#include <vector>

namespace moshpit {
namespace {

using Steps = std::vector<std::uint64_t>;

RunState state_of(std::uint64_t step, std::size_t elements = 100'000) {
  return {step, std::vector<float>(elements, static_cast<float>(step))};
}

// The other thread works when the test lets it.
struct Desk {
  bool has_threads = true;
  Digester::Work delegated;
  Steps handed_on;
  Digester digester{[this](Digester::Work work) {
                      EXPECT_FALSE(delegated) << "two at a time";
                      if (has_threads) delegated = std::move(work);
                      return has_threads;
                    },
                    [this](std::uint64_t step, const HashedState& state) {
                      const HashedState right(state_of(step, state.elements()).values);
                      EXPECT_EQ(state.digests(), right.digests());
                      handed_on.push_back(step);
                    }};

  void work(const std::stop_token& stop = {}) { std::exchange(delegated, nullptr)(stop); }
};

TEST(Digester, AShortStateIsHandedOnAtOnceAndALongOneByAnotherThread) {
  Desk desk;
  desk.digester.take(state_of(1, 10));
  for (const std::uint64_t step : {2, 3}) {
    desk.digester.take(state_of(step));
    ASSERT_EQ(desk.handed_on.size(), step - 1);
    desk.work();
  }
  desk.digester.wait();
  EXPECT_EQ(desk.handed_on, (Steps{1, 2, 3}));
}

TEST(Digester, OfThoseThatWaitOnlyTheNewestIsHandedOn) {
  Desk desk;
  desk.digester.take(state_of(1));
  desk.digester.take(state_of(2));
  desk.digester.take(state_of(3, 10));
  ASSERT_EQ(desk.handed_on, Steps{}) << "a short one does not overtake";
  desk.work();
  EXPECT_EQ(desk.handed_on, Steps{3});
}

TEST(Digester, WithoutAnotherThreadTheCallerHashes) {
  Desk desk;
  desk.has_threads = false;
  desk.digester.take(state_of(1));
  EXPECT_EQ(desk.handed_on, Steps{1});
}

TEST(Digester, WhatIsNotThroughWhenItIsStoppedIsGivenUp) {
  Desk desk;
  desk.digester.take(state_of(1));
  std::stop_source stop;
  stop.request_stop();
  desk.work(stop.get_token());
  desk.digester.wait();
  EXPECT_EQ(desk.handed_on, Steps{});
}

TEST(Digester, WhatAPeerOffersWithoutWaitingIsWhatALatePeerGets) {
  RunPlan plan;
  plan.grid = Grid::parse("2").value();
  plan.model = "long";
  plan.elements = 100'000;
  auto donor = Peer::start_run(plan, {}, 5).value();
  auto late = Peer::join_run(donor.invite(), "", 0, {}).value();
  EXPECT_FALSE(donor.offer_state_soon(state_of(5, 10)));
  ASSERT_TRUE(donor.offer_state_soon(state_of(5)));
  const auto state = late.download_state(std::chrono::seconds(60));
  ASSERT_TRUE(state);
  EXPECT_EQ(state->values, state_of(5).values);
  ASSERT_TRUE(donor.offer_state_soon(state_of(6)));  // and it may end meanwhile
}

}  // namespace
}  // namespace moshpit
