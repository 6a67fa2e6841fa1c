#include "base/shared_draft.hpp"

#include <algorithm>
#include <gtest/gtest.h>
#include <span>
#include <utility>
#include <vector>

#include "base/shared_bytes.hpp"

namespace moshpit {
namespace {

constexpr std::size_t size = 1000;

Values ones() { return std::vector<float>(size, 1.0f); }

bool holds(const SharedBytes& bytes, const std::vector<float>& values) {
  return same_bytes(bytes.view(), std::as_bytes(std::span(values)));
}

TEST(Values, CopiesAreTheSameMemoryAndOutliveTheOriginal) {
  Values values{1, 2, 3};
  const Values copy = values;
  EXPECT_EQ(copy.data(), values.data());
  values = {};
  EXPECT_TRUE(values.empty());
  EXPECT_EQ(copy, (Values{1, 2, 3}));
  EXPECT_EQ(copy[2], 3);
  EXPECT_NE(copy, (Values{1, 2}));
}

TEST(GiveBackPages, LeavesTheNeighboursAlone) {
  std::vector<float> values(std::size_t{1} << 18, 1.0F);
  give_back_pages(std::span(values).subspan(1, values.size() - 2));
  EXPECT_EQ(values[values.size() / 2], 0);
  EXPECT_EQ(values.front() + values.back(), 2);
}

TEST(Values, TakeAVectorOverAndGiveACopy) {
  std::vector<float> vector(size, 1.0f);
  const float* const memory = vector.data();
  const Values values = std::move(vector);
  EXPECT_EQ(values.data(), memory);
  std::vector<float> copied = values.copied();
  copied[0] = 2;
  EXPECT_EQ(values[0], 1);
}

TEST(SharedDraft, WhatIsWrittenIsSharedWhileTheRestIsNot) {
  const SharedDraft draft(size);
  std::ranges::fill(draft.part(10, 5), 3.0f);
  const SharedBytes part(draft.values(), 10, 5);
  std::ranges::fill(draft.part(15, 5), 4.0f);
  EXPECT_TRUE(holds(part, std::vector<float>(5, 3.0f)));
  EXPECT_EQ(draft.values()[15], 4);
  EXPECT_EQ(draft.values().size(), size);
}

TEST(SharedDraft, PartsOfValuesOutliveThem) {
  SharedBytes part;
  {
    const Values values = ones();
    part = SharedBytes(values, size - 2, 2);
  }
  EXPECT_TRUE(holds(part, std::vector<float>(2, 1.0f)));
}

TEST(SharedDraft, TheMemoryOfSpareValuesServesOnlyIfNobodyElseHoldsThem) {
  Values spare = ones();
  const float* const memory = spare.data();
  const Values held = spare;
  EXPECT_NE(SharedDraft(size, spare).values().data(), memory);
  EXPECT_EQ(held, ones());
  spare = ones();
  const float* const free = spare.data();
  EXPECT_NE(SharedDraft(size - 1, Values(spare)).values().data(), free);
  EXPECT_EQ(SharedDraft(size, std::move(spare)).values().data(), free);
}

TEST(SharedDraft, GoesOnFromValuesWithoutTouchingThoseThatOthersHold) {
  Values values = ones();
  const Values held = values;
  const SharedDraft draft(std::move(values));
  std::ranges::fill(draft.part(0, 1), 5.0f);
  EXPECT_EQ(held, ones());
  EXPECT_EQ(draft.values()[0], 5);
  EXPECT_EQ(draft.values()[1], 1);

  Values alone = ones();
  const float* const memory = alone.data();
  EXPECT_EQ(SharedDraft(std::move(alone)).values().data(), memory);
}

TEST(SharedDraft, ACopyIsAnotherDraft) {
  const SharedDraft draft(ones());
  const SharedDraft copy = draft;
  std::ranges::fill(copy.part(0, size), 2.0f);
  EXPECT_EQ(draft.values(), ones());
  SharedDraft assigned;
  assigned = draft;
  std::ranges::fill(assigned.part(0, size), 3.0f);
  EXPECT_EQ(draft.values(), ones());
  EXPECT_EQ(copy.values()[0], 2);
}

}  // namespace
}  // namespace moshpit
