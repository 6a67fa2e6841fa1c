// Standings: how often members tell how far they are.
#include "peer/standings.hpp"

#include <gtest/gtest.h>

namespace moshpit {
namespace {

using namespace std::chrono_literals;

// Those who hold the records have links to few of so many, and each record costs them a dial.
TEST(Standings, HoldersHearOfAFewRecordsASecondHoweverManyPeersTell) {
  for (std::uint64_t count = 2; count <= members_per_sheet; ++count) {
    const auto peers = static_cast<double>(count);
    EXPECT_LT(peers / seconds(Standings::told_every(peers)), 26) << peers << " peers";
    EXPECT_GE(Standings::lives(peers), 2 * Standings::told_every(peers));
  }
  EXPECT_LE(Standings::told_every(1e6), 20s) << "somebody may wait to see it";
  EXPECT_EQ(Standings::lives(10), 20s);
}

}  // namespace
}  // namespace moshpit
