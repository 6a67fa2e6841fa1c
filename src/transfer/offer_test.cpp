// States that are so long that another thread hashes them.
#include <chrono>
#include <gtest/gtest.h>
#include <stop_token>
#include <vector>

#include "base/shared_draft.hpp"
#include "base/spill_file.hpp"
#include "moshpit/moshpit.hpp"
#include "transfer/hashed_state.hpp"

namespace moshpit {
namespace {

using namespace std::chrono_literals;

// To hash them takes far longer than a late peer needs to ask.
constexpr std::size_t elements = 8'000'000;

RunState state_of(std::uint64_t step, std::size_t size = elements) {
  return {step, std::vector<float>(size, static_cast<float>(step))};
}

RunPlan long_plan() {
  RunPlan plan;
  plan.grid = Grid::parse("2").value();
  plan.model = "long";
  plan.elements = elements;
  return plan;
}

TEST(Offer, AStateInPartsIsTheSameState) {
  std::vector<float> all(100'000);
  for (std::size_t i = 0; i < all.size(); ++i) all[i] = static_cast<float>(i);
  const Values values = all;
  std::vector<Values> parts{
      values.part(0, 9'000), {}, values.part(9'000, 1), values.part(9'001, 90'999)};
  const auto first = HashedState::unless_stopped(parts, {}, {});
  EXPECT_EQ(first->digests(), HashedState(all).digests());
  all[5] = -1;
  parts[0] = Values(all).part(0, 9'000);
  EXPECT_EQ(HashedState::unless_stopped(parts, first, {})->digests(), HashedState(all).digests());
}

TEST(Offer, OnlyWhatAnOlderStateAloneHoldsIsMovedToAFile) {
  const Values shared = state_of(1, 50'000).values;
  const Values outdated = state_of(2, 50'000).values;
  auto older = HashedState::unless_stopped({shared, outdated}, {}, {}).value();
  const auto newer = HashedState::unless_stopped({shared, state_of(3, 50'000).values}, older, {});
  const std::vector<Values> parts = older.parts_not_in(*newer);
  ASSERT_EQ(parts.size(), 1U);
  EXPECT_EQ(parts[0].data(), outdated.data());
  older.replace(outdated, SpillFile::write(outdated.size(), stream_of(outdated)).value());
  EXPECT_TRUE(older.parts_not_in(*newer).empty());
  for (std::size_t i = 0; i < older.digests().size(); ++i) {
    EXPECT_EQ(sha256(older.piece(i)), older.digests()[i]);
    older.done_with(i);
  }
}

TEST(Offer, AStateThatALatePeerHasBegunWithLeavesMainMemory) {
  RunPlan plan = long_plan();
  plan.elements = SpillFile::smallest_state;
  auto donor = Peer::start_run(plan, {}, 5).value();
  PeerOptions slow;
  slow.bandwidth = BandwidthLimit::parse("1M/1M").value();
  auto late = Peer::join_run(donor.invite(), "", 0, slow).value();
  const RunState first = state_of(5, plan.elements);
  ASSERT_TRUE(donor.offer_state(first));
  do {
    ASSERT_FALSE(late.download_state(200ms));
  } while (late.snapshot().download.value_or(DownloadProgress()).bytes == 0);
  ASSERT_TRUE(donor.offer_state(state_of(6, plan.elements)));
  EXPECT_TRUE(SharedDraft::is_free(first.values));
  const std::uint64_t before = late.snapshot().download->bytes;
  while (late.snapshot().download->bytes < before + 1'500'000)
    EXPECT_FALSE(late.download_state(1s));
  EXPECT_EQ(late.snapshot().download->step, 5U);
}

TEST(Offer, ALatePeerGetsWhatWasOfferedWithoutWaiting) {
  auto donor = Peer::start_run(long_plan(), {}, 5).value();
  auto late = Peer::join_run(donor.invite(), "", 0, {}).value();
  EXPECT_FALSE(donor.offer_state(state_of(5, 10), Offering::soon));
  ASSERT_TRUE(donor.offer_state(state_of(5), Offering::soon));
  const auto state = late.download_state(60s);
  ASSERT_TRUE(state);
  EXPECT_TRUE(state->values == state_of(5).values);
  ASSERT_TRUE(donor.offer_state(state_of(6), Offering::soon));  // and the peer may end meanwhile
}

TEST(Offer, OneThatIsWaitedForStandsAfterwardsAndIsNotOvertaken) {
  auto donor = Peer::start_run(long_plan(), {}, 5).value();
  auto late = Peer::join_run(donor.invite(), "", 0, {}).value();
  ASSERT_TRUE(donor.offer_state(state_of(5), Offering::soon));
  ASSERT_TRUE(donor.offer_state(state_of(6)));
  EXPECT_EQ(late.download_state(60s).value().step, 6u);
}

// Who comes then asks once.
TEST(Offer, TheLastStateOfARunStandsWhenItsTrainerHasFinished) {
  std::vector<float> parameters(elements);
  std::vector<float> gradients(elements);
  const TrainedModel model{parameters, gradients, {}, {}, [&] { ++parameters[0]; }};
  RunPlan plan = long_plan();
  plan.period = 1;
  plan.steps = 2;
  auto donor = Peer::start_run(plan, {}).value();
  PeerOptions watching;  // it is there already, and nobody waits for it
  watching.observer = true;
  auto late = Peer::join_run(donor.invite(), "", 0, watching).value();
  auto trainer = Trainer::begin(donor, model).value();
  while (!trainer.finished()) trainer.after_batch(1);
  ASSERT_TRUE(trainer.finish());
  const RunState state = late.download_state(60s).value();
  EXPECT_EQ(state.step, trainer.steps_begun());
  EXPECT_EQ(state.values[0], parameters[0]);
}

TEST(Offer, AStateWhoseHashingWasStoppedIsNone) {
  std::stop_source stop;
  EXPECT_TRUE(HashedState::unless_stopped({state_of(1, 10).values}, {}, stop.get_token()));
  stop.request_stop();
  EXPECT_FALSE(HashedState::unless_stopped({state_of(1, 10).values}, {}, stop.get_token()));
}

}  // namespace
}  // namespace moshpit
