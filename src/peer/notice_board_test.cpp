#include "peer/notice_board.hpp"

#include <gtest/gtest.h>

namespace moshpit {
namespace {

void add_rounds(NoticeBoard& board, std::size_t count, std::size_t chunks) {
  RoundReport report;
  report.chunks.resize(chunks);
  for (std::size_t i = 0; i < count; ++i) {
    report.time.step = i;
    board.round_ended(report, {});
  }
}

TEST(NoticeBoard, DropsAndCountsTheOldestThatNobodyFetches) {
  NoticeBoard board;
  add_rounds(board, 1030, 1);
  EXPECT_EQ(board.dropped(), 6u);
  const auto notices = board.take();
  ASSERT_EQ(notices.size(), 1024u);
  EXPECT_EQ(notices.front().report.time.step, 6u);
  EXPECT_TRUE(board.take().empty());
}

// The report of a vector of gigabytes is as large as a thousand of small ones.
TEST(NoticeBoard, KeepsFewerOfLargeVectors) {
  NoticeBoard board;
  add_rounds(board, 20, 100'000);
  EXPECT_EQ(board.take().size(), 10u);
  EXPECT_EQ(board.dropped(), 10u);
  add_rounds(board, 10, 100'000);
  EXPECT_EQ(board.take().size(), 10u) << "what was fetched counts no more";
  add_rounds(board, 2, 2'000'000);
  EXPECT_EQ(board.take().size(), 1u) << "the last one is there whatever its size";
}

}  // namespace
}  // namespace moshpit
