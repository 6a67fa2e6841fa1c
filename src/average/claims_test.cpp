// ClaimBoard: how many cells a newcomer looks at.
#include "average/claims.hpp"

#include <gtest/gtest.h>

#include "test/support/test_directory.hpp"
#include "test/support/test_peer.hpp"

namespace moshpit {
namespace {

using namespace std::chrono_literals;

// Each of its eight places is taken by somebody who came there in the course of the run.
std::vector<Record> full_cell(const DirectoryKey&) {
  std::vector<Record> records(8);
  for (std::size_t i = 0; i < records.size(); ++i) {
    records[i].publisher.id.bytes[0] = static_cast<std::byte>(i);
    records[i].publisher.addresses = {Address{"somewhere", 1}};
    records[i].value = claim_value(ClaimKind::resident);
    records[i].time_to_live = 1h;
  }
  return records;
}

TEST(ClaimBoard, ANewcomerToAFullGridLooksAtSomeCellsAndNotAtAllAtOnce) {
  TestSwarm swarm(1, 1);
  const Grid grid = *Grid::parse("8x8x8x8");
  TestDirectory directory(swarm.hosts[0]->loop(), full_cell);
  ClaimBoard board(swarm.peers[0]->network, directory, RunId{}, grid);
  board.claim_for(1, grid);
  swarm.pass(10s);
  EXPECT_TRUE(board.is_settled());
  EXPECT_LE(directory.most_at_once, 32u);
  EXPECT_GE(directory.reads, 128u);
  EXPECT_LE(directory.reads, 512u) << "there are as many cells, and it made four turns";
}

// A rival's claim may be found only at its renewal, half a second later.
TEST(ClaimBoard, AnEmptyCellIsSettledOnlyAfterARivalWouldHaveBeenFound) {
  TestSwarm swarm(1, 1);
  const Grid grid = Grid::parse("8x8").value();
  TestDirectory directory(swarm.hosts[0]->loop(),
                          [](const DirectoryKey&) { return std::vector<Record>(); });
  ClaimBoard board(swarm.peers[0]->network, directory, RunId{}, grid);
  board.claim_for(1, grid);
  swarm.pass(1s);
  EXPECT_FALSE(board.is_settled());
  swarm.pass(4s);
  EXPECT_TRUE(board.is_settled());
}

}  // namespace
}  // namespace moshpit
