#include "base/plain_text.hpp"

#include <gtest/gtest.h>

namespace moshpit {
namespace {

TEST(PlainText, KeepsWhatPeopleCallTheirMachines) {
  for (const char* name :
       {"gpu-1.example.org", "Zo\u00eb's \"big\" <box> \\", "\u6771\U0001f680"}) {
    EXPECT_EQ(plain_text(name, 64), name);
  }
}

TEST(PlainText, ReplacesWhatATerminalWouldObey) {
  EXPECT_EQ(plain_text("a\x1b[2J\n\x7f", 64), "a?[2J??");
  EXPECT_EQ(plain_text(std::string_view("a\0b", 3), 64), "a?b");
  EXPECT_EQ(plain_text("\xc2\x9b", 64), "??") << "the one-character form of ESC [";
  EXPECT_EQ(plain_text("\xe2\x80\xa8", 64), "???") << "a line separator";
}

TEST(PlainText, ReplacesInvalidUtf8) {
  EXPECT_EQ(plain_text("caf\xe9 x", 64), "caf? x");
  EXPECT_EQ(plain_text("\xc0\xaf", 64), "??") << "an overlong form";
  EXPECT_EQ(plain_text("\xed\xa0\x80", 64), "???") << "a surrogate";
  EXPECT_EQ(plain_text("\xf4\x90\x80\x80\xff", 64), "?????");
  EXPECT_EQ(plain_text("\xe6\x9d", 64), "??") << "a character that was cut off";
}

TEST(PlainText, CutsBetweenCharacters) {
  EXPECT_EQ(plain_text("ab\u6771c", 4), "ab");
  EXPECT_EQ(plain_text("ab\u6771c", 5), "ab\u6771");
}

}  // namespace
}  // namespace moshpit
