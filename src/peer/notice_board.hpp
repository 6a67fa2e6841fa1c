// NoticeBoard: rounds and partitions, as notices for whoever polls. Bounded: what nobody fetches is
// dropped and counted. Written by the loop, read by any thread.
#pragma once

#include <cstdint>
#include <deque>
#include <mutex>
#include <vector>

#include "average/averager.hpp"
#include "moshpit/peer.hpp"
#include "peer/partition_detector.hpp"

namespace moshpit {

// "step 12, round 1: averaged with 1 other in group (0,*) of 3x3 after 0.04 s; lost 3f2a9c01 (its
// connection closed)".
std::string describe(const RoundReport& report);

class NoticeBoard final : public RoundObserver {
 public:
  void round_begins(RoundTime, const WeightedVector&) override {}
  void round_ended(const RoundReport& report, const WeightedVector&) override;

  void post(const PartitionNews& news);

  std::vector<Notice> take();
  std::vector<PartitionNotice> take_partitions();
  std::string about_partition() const;  // the latest sentence, also after it was taken
  std::uint64_t dropped() const;

 private:
  mutable std::mutex mutex_;
  void drop_first();

  std::deque<Notice> notices_;
  std::size_t chunks_ = 0;  // in their reports
  std::uint64_t dropped_ = 0;
  std::vector<PartitionNotice> partitions_;
  std::string about_partition_;
};

}  // namespace moshpit
