#include "base/typed_duration.hpp"

#include <gtest/gtest.h>

namespace moshpit {
namespace {

TEST(TypedDuration, ReadsUnitsAsPeopleWriteThem) {
  for (const char* text : {"36h", "1.5d", " 36 Hours ", "'2160 min'", "129600s", "36H"}) {
    EXPECT_EQ(typed_duration(text).value(), std::chrono::hours(36)) << text;
  }
  for (const char* text : {"", "30", "d", "-1d", "0s", "1M", "1 month", "1ms", "1,5d", "nan d",
                           "1e30w", "2027-01-31", "1h30m"}) {
    EXPECT_FALSE(typed_duration(text).ok()) << text;
  }
}

}  // namespace
}  // namespace moshpit
