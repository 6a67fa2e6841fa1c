// Feeds a PartitionDetector with the state of a peer's links, and posts what it finds. One thread:
// the loop's.
#pragma once

#include "loop/task.hpp"
#include "net/network.hpp"
#include "peer/notice_board.hpp"

namespace moshpit {

// Never ends. Requires: both outlive the task.
Task<> report_partitions(Network& network, NoticeBoard& notices);

}  // namespace moshpit
