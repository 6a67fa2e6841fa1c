// States that are hashed only when a late peer asks.
#include <chrono>
#include <cstdint>
#include <gtest/gtest.h>
#include <vector>

#include "base/shared_draft.hpp"
#include "base/state_fingerprint.hpp"
#include "moshpit/peer.hpp"
#include "test/support/test_company.hpp"
#include "transfer/hashed_state.hpp"

namespace moshpit {
namespace {

using namespace std::chrono_literals;

RunState deferred_state(std::uint64_t step) {
  return {
      .step = step, .values = {}, .work = 3, .more = {values_of(1000, static_cast<float>(step))}};
}

TEST(DeferredOffer, DonorsHashOnceAndTheSameStepWhileStepsGoOn) {
  for (const Duration hashing : {1ms, 3000ms}) {
    Company company(1000);
    const std::vector<Member*> donors{company.first, &company.add()};
    Member& late = company.add();
    sim::World& world = company.world;
    std::vector<std::uint64_t> hashed;
    for (std::uint64_t step = 1; step <= 200; ++step) {
      for (Member* member : donors) {
        member->participant.defer_state(deferred_state(step), [&, member](const RunState& state) {
          hashed.push_back(state.step);
          world.at(world.now() + hashing, [member, state] {
            member->participant.donor().hashed(state, HashedState(state.more.front()));
          });
        });
      }
      if (step == 10) late.download(60s);
      world.run_until(world.now() + 400ms);
    }
    EXPECT_EQ(hashed, (std::vector<std::uint64_t>{10, 10}));
    ASSERT_TRUE(late.state && *late.state);
    EXPECT_TRUE(late.state->value().values == deferred_state(10).more.front());
    for (Member* member : donors) EXPECT_EQ(member->participant.states_offered(), 0U);
  }
}

TEST(DeferredOffer, NobodyJoinsADownloadWhosePeerHasLeft) {
  Company company(1000);
  Donor& donor = company.first->participant.donor();
  donor.lend([](const PeerId& /*peer*/) {}, [] { return true; });
  const std::vector<Member*> visitors{&company.add(), &company.add()};
  sim::World& world = company.world;
  for (std::uint64_t step = 1; step <= visitors.size(); ++step) {
    company.first->participant.defer_state(deferred_state(step), [&](const RunState& state) {
      world.at(world.now() + 1ms,
               [&donor, state] { donor.hashed(state, HashedState(state.more.front())); });
    });
    Member& visitor = *visitors[step - 1];
    visitor.download(60s);
    ASSERT_TRUE(company.downloads(visitor) && *visitor.state);
    EXPECT_EQ(visitor.state->value().step, step);
    world.host(step).crash();
    world.run_until(world.now() + 500ms);
  }
}

TEST(DeferredOffer, APausedDonorGivesItsNewestStateAndHoldsNoOlderOne) {
  RunPlan plan = plan_of(1000);
  plan.fragments = 2;
  plan.steps = 0;
  auto donor = Peer::start_run(plan, {}, 5).value();
  auto late = Peer::join_run(donor.invite(), "", 0, {}).value();
  for (const Offering offering : {Offering::soon, Offering::now}) {
    const RunState outdated = deferred_state(4);
    ASSERT_TRUE(donor.offer_state(outdated, offering));
    ASSERT_TRUE(donor.offer_state(deferred_state(5), Offering::soon));
    EXPECT_TRUE(SharedDraft::is_free(outdated.more.front()));
  }
  const RunState state = late.download_state(60s).value();
  EXPECT_TRUE(state.values == deferred_state(5).more.front());
  EXPECT_EQ(state.work, 3);
  ASSERT_TRUE(donor.offer_state(deferred_state(6), Offering::soon));
  EXPECT_EQ(late.download_state(60s).value().step, 6U);
}

TEST(DeferredOffer, TheFingerprintDependsOnTheValuesAndNotOnTheParts) {
  const Values all = values_of(1000, 1);
  const auto of = [](std::vector<Values> parts) { return fingerprint_of_state(1, 1000, parts); };
  EXPECT_EQ(of({all}), of({all.part(0, 901), {}, all.part(901, 99)}));
  EXPECT_NE(of({all}), of({all.part(0, 901), values_of(99, 1)}));
}

}  // namespace
}  // namespace moshpit
