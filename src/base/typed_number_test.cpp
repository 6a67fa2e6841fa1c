#include "base/typed_number.hpp"

#include <gtest/gtest.h>

namespace moshpit {
namespace {

TEST(TypedNumber, CountsAreExactAndNeverOctal) {
  for (const char* text : {"10000", "010000", "1e4", "1E+04", "0.1e5", "10000.0", "10_000",
                           "10,000", "10 000", "+10000", " '10000'\r\n", "0x2710"}) {
    EXPECT_EQ(typed_count(text).value(), 10'000U) << text;
  }
  EXPECT_EQ(typed_count("18446744073709551615").value(), UINT64_MAX);
  EXPECT_EQ(typed_count("1.1e3").value(), 1100U);
}

TEST(TypedNumber, AnythingElseIsNoCount) {
  for (const char* text : {"", "-1", "1.5", "1e-1", "1,5", "1,00", "0,100", "4k", "1e", "nan",
                           "inf", "0x", "1 2", "18446744073709551616", "1e99999"}) {
    EXPECT_FALSE(typed_count(text).ok()) << text;
  }
  EXPECT_NE(typed_count("10.000").error().message().find("ambiguous"), std::string::npos);
}

TEST(TypedNumber, SizesAreInPowersOf1024) {
  for (const char* text : {"1.5M", "1.5 MB", "1536KiB", "1536kb", "1572864"}) {
    EXPECT_EQ(typed_size(text).value(), 1'572'864U) << text;
  }
  for (const char* text : {"M", "1,5M", "1Mbit", "-1M", "1e30G"}) {
    EXPECT_FALSE(typed_size(text).ok()) << text;
  }
}

TEST(TypedNumber, RatesTellBitsFromBytes) {
  for (const char* text : {"1.1M", "1.1m", "1100 kB/s", "1.1MBps", "8.8Mbit", "8.8 mbps"}) {
    EXPECT_EQ(typed_rate(text).value(), 1'100'000U) << text;
  }
  EXPECT_EQ(typed_rate("1MiB/s").value(), 1'048'576U);
  EXPECT_EQ(typed_rate("0.1").value(), 1U);
  for (const char* text : {"10Mb", "10mb/s", "10MBPS"}) {
    EXPECT_NE(typed_rate(text).error().message().find("bits or bytes"), std::string::npos);
  }
  EXPECT_FALSE(typed_rate("10MB/h").ok());
}

}  // namespace
}  // namespace moshpit
