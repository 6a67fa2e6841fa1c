#include "app/system/known_host.hpp"

#include <gtest/gtest.h>

namespace moshpit {
namespace {

TEST(KnownHost, OneOfNoSuchNameIsUnknown) {
  for (const char* known : {"192.0.2.7:4000", "[2001:db8::7]:4000", "localhost:4000"}) {
    EXPECT_TRUE(is_known_host(known)) << known;
  }
  EXPECT_FALSE(is_known_host("no..name:4000"));
}

}  // namespace
}  // namespace moshpit
