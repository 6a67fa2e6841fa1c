#include "checkpoint/retention.hpp"

#include <algorithm>
#include <bit>
#include <gtest/gtest.h>

namespace moshpit {
namespace {

TEST(Retention, KeepsOlderCheckpointsAtGrowingDistances) {
  constexpr std::uint64_t apart = 7;
  std::vector<StoredCheckpoint> folder;
  for (std::uint64_t saves = 1; saves <= 600; ++saves) {
    const std::uint64_t now = apart * saves;
    for (const std::uint64_t step : Retention(folder, {}, {now, {}, {}}).surplus(2, true)) {
      std::erase_if(folder, [step](const StoredCheckpoint& one) { return one.step == step; });
    }
    folder.push_back({now});
    ASSERT_LE(folder.size(), 2 * std::bit_width(saves));
    for (std::uint64_t ago = apart; ago < now; ago += apart) {
      ASSERT_TRUE(std::ranges::any_of(folder,
                                      [&](const StoredCheckpoint& one) {
                                        return now - one.step >= ago && now - one.step <= 2 * ago;
                                      }))
          << now << " " << ago;
    }
  }
}

}  // namespace
}  // namespace moshpit
