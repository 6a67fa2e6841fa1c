#include "app/training/progress_lines.hpp"

#include <gtest/gtest.h>

namespace moshpit {
namespace {

TEST(ProgressLines, ALogGetsFewLinesAndEachWithItsTime) {
  using std::chrono::seconds;
  using Kind = ProgressLines::Kind;
  const ProgressLines::Clock::time_point start;
  ProgressLines log(true);
  EXPECT_EQ(log.line("a", Kind::usual, start, "T"), "T  a");
  EXPECT_EQ(log.line("b", Kind::usual, start + seconds(4), "T"), std::nullopt);
  EXPECT_EQ(log.line("c", Kind::usual, start + seconds(5), "T"), "T  c");
  EXPECT_EQ(log.line("d", Kind::last, start + seconds(6), "T"), "T  d");
  ProgressLines terminal(false);
  EXPECT_EQ(terminal.line("a", Kind::usual, start, "T"), "a");
  EXPECT_EQ(terminal.line("b", Kind::usual, start, "T"), "b");
  EXPECT_EQ(timestamp(86'461), "1970-01-02T00:01:01Z");
}

}  // namespace
}  // namespace moshpit
