#include "wire/fleet_messages.hpp"

#include <gtest/gtest.h>
#include <utility>

#include "base/spare_memory.hpp"

namespace moshpit {
namespace {

TEST(FleetMessages, ALargePartIsWrittenIntoTheMemoryOfAnEarlierOne) {
  StepPart part;
  part.chunks.push_back({0, SharedBytes(Bytes(50'000, std::byte{1}))});
  Bytes earlier = encode(FleetMessage(part));
  const Bytes expected = earlier;
  const auto* const memory = earlier.data();
  give_memory(std::move(earlier));
  Bytes taken = take_memory(expected.size());
  ASSERT_EQ(taken.data(), memory) << "it was not kept";
  taken.assign(expected.size() + 1, std::byte{7});
  give_memory(std::move(taken));

  const Bytes later = encode(FleetMessage(part));
  EXPECT_EQ(later.data(), memory);
  EXPECT_EQ(later, expected);
}

}  // namespace
}  // namespace moshpit
