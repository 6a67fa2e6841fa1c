// Round after round of a long vector takes no fresh memory, whoever has what the round was given.
#include <algorithm>
#include <gtest/gtest.h>
#include <set>
#include <vector>

#include "base/shared_draft.hpp"
#include "test/support/round_world.hpp"

namespace moshpit {
namespace {

using namespace std::chrono_literals;

// More than half of what finished rounds may hold together: only the last one stays.
constexpr std::size_t elements = 4'200'000;
constexpr unsigned rounds = 6;

class SpareValues : public testing::TestWithParam<Codec> {
 protected:
  SpareValues() {
    for (RoundMember* peer : group.peers) peer->all_reduce.use(GetParam());
  }

  // Of the first member; the other one brings its last mean.
  Values mean_of(Values given, unsigned round) {
    WeightedVector& vector = group.peers[0]->vector;
    vector.values = std::move(given);
    for (RoundMember* peer : group.peers) peer->report.reset();
    group.begin(round);
    EXPECT_TRUE(group.finish(60s));
    EXPECT_EQ(group.peers[0]->report->outcome, RoundOutcome::averaged);
    group.world.run_until(group.world.now() + 100ms);
    EXPECT_EQ(vector.values, group.peers[1]->vector.values);
    // Memory that was freed meanwhile is not to come again by chance.
    taken_away.emplace_back(elements);
    return std::move(vector.values);
  }

  RoundWorld group{1, 2, elements};
  std::vector<SharedDraft> taken_away;
};

INSTANTIATE_TEST_SUITE_P(Codecs, SpareValues, testing::Values(Codec::fp32, Codec::int8),
                         [](const auto& codec) { return std::string(name_of(codec.param)); });

Values all(float value, Values spare = {}) {
  return Values::written(elements, std::move(spare),
                         [value](std::span<float> values) { std::ranges::fill(values, value); });
}

TEST_P(SpareValues, WhoKeepsWhatItGaveWritesOverItAndTheMeansTakeTurns) {
  std::set<const float*> given;
  std::set<const float*> means;
  Values values;
  for (unsigned round = 0; round < rounds; ++round) {
    values = all(static_cast<float>(round), std::move(values));
    given.insert(values.data());
    means.insert(mean_of(values, round).data());
    EXPECT_EQ(values[elements - 1], static_cast<float>(round));
  }
  EXPECT_EQ(given.size(), 1u);
  // What a codec owes has no memory yet in the first round.
  EXPECT_LE(means.size(), GetParam() == Codec::fp32 ? 1u : 3u);
  EXPECT_EQ(group.peers[0]->all_reduce.rounds_kept(), 0u) << "the other member has confirmed";
}

TEST_P(SpareValues, ACallerThatKeepsItsLastMeanNeedsOneVectorMore) {
  std::set<const float*> means;
  const Values values = all(1);
  Values last;
  for (unsigned round = 0; round < rounds; ++round) {
    last = mean_of(values, round);
    means.insert(last.data());
  }
  EXPECT_LE(means.size(), GetParam() == Codec::fp32 ? 2u : 4u);
}

TEST_P(SpareValues, WhatWasGivenAwayHoldsALaterMean) {
  std::set<const float*> given;
  for (unsigned round = 0; round < 3; ++round) {
    Values values = all(1);
    given.insert(values.data());
    const Values mean = mean_of(std::move(values), round);
    EXPECT_EQ(given.contains(mean.data()), round >= (GetParam() == Codec::fp32 ? 1 : 2)) << round;
  }
}

}  // namespace
}  // namespace moshpit
