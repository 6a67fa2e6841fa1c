#include "base/typed_text.hpp"

#include <gtest/gtest.h>

namespace moshpit {
namespace {

TEST(TypedText, LosesBlanksAndOnePairOfQuotes) {
  EXPECT_EQ(trimmed("\ufeff \ta b\u00a0\r\n"), "a b");
  EXPECT_EQ(unquoted(" \"a\"\r"), "a");
  EXPECT_EQ(unquoted("\u201ca\u201d"), "a");
  EXPECT_EQ(unquoted("\"a'"), "\"a'");
  EXPECT_EQ(unquoted("'"), "'");
}

TEST(TypedText, FilesBecomeUtf8WithOneKindOfLineEnd) {
  using namespace std::string_literals;
  EXPECT_EQ(decoded_text("\ufeffa\r\nb\rc\r\r\n\ufeffd\n\n"), "a\nb\nc\nd\n\n");
  EXPECT_EQ(decoded_text("\xff\xfez\0\xf6\0\xac\x20\x3d\xd8\0\xde"s), "z\u00f6\u20ac\U0001f600");
  EXPECT_EQ(decoded_text("\xfe\xff\0z"s), "z");
  for (const std::string& broken : {"\xff\xfez"s, "\xff\xfe\x3d\xd8"s, "sch\xf6n"s}) {
    EXPECT_EQ(decoded_text(broken), broken);
  }
}

}  // namespace
}  // namespace moshpit
