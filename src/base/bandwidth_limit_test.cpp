#include "moshpit/bandwidth_limit.hpp"

#include <gtest/gtest.h>

namespace moshpit {
namespace {

TEST(BandwidthLimit, IsReadInThousands) {
  EXPECT_EQ(BandwidthLimit::parse("10M/50M").value(), (BandwidthLimit{10'000'000, 50'000'000}));
  EXPECT_EQ(BandwidthLimit::parse("64k/1G").value(), (BandwidthLimit{64'000, 1'000'000'000}));
  EXPECT_EQ(BandwidthLimit::parse("0/100000").value(), (BandwidthLimit{0, 100'000}));
}

TEST(BandwidthLimit, TakesUnitsAndOneRateForBoth) {
  const BandwidthLimit both{12'500'000, 12'500'000};
  for (const char* text : {"12.5M", "12.5 MB/s", "100Mbit/s/12.5MB/s", " 100 Mbps / 1.25e7\r\n"}) {
    EXPECT_EQ(BandwidthLimit::parse(text).value(), both) << text;
  }
  EXPECT_EQ(BandwidthLimit::parse("0").value(), BandwidthLimit());
}

TEST(BandwidthLimit, TheSlowerOneIsOfThoseThereAre) {
  EXPECT_EQ((BandwidthLimit{5, 3}.slower()), 3u);
  EXPECT_EQ((BandwidthLimit{0, 3}.slower()), 3u);
  EXPECT_EQ((BandwidthLimit{5, 0}.slower()), 5u);
  EXPECT_EQ(BandwidthLimit().slower(), 0u);
}

TEST(BandwidthLimit, AnythingElseIsRefusedInASentence) {
  for (const char* text : {"", "10M/", "/10M", "10M/50M/1M", "-1M/1M", "1,5M/1M", "0.1", "10/50M",
                           "10mb", "63K/1M", "99999999999999999999/0", "2000G/0", "up/down"}) {
    const auto limit = BandwidthLimit::parse(text);
    ASSERT_FALSE(limit.ok()) << text;
    EXPECT_EQ(limit.error().code(), ErrorCode::invalid_argument);
    EXPECT_NE(limit.error().message().find("10M/50M"), std::string::npos);
  }
}

}  // namespace
}  // namespace moshpit
