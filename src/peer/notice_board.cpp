#include "peer/notice_board.hpp"

#include <algorithm>
#include <fmt/format.h>
#include <iterator>
#include <utility>

namespace moshpit {
namespace {

// A minute of rounds, at twenty a second; of vectors of gigabytes, whose reports have a line a
// chunk, some dozens.
constexpr std::size_t notices_kept = 1024;
constexpr std::size_t chunks_kept = 1024 * 1024;

std::string what_came_of(const RoundReport& report) {
  const double took = seconds(report.matching + report.reducing);
  if (report.outcome == RoundOutcome::alone) {
    return fmt::format("no other peer joined group {} in {:.2f} s", report.group, took);
  }
  const auto is_averaged = [](const ChunkReport& chunk) { return chunk.averaged; };
  const auto averaged = std::ranges::count_if(report.chunks, is_averaged);
  const std::size_t others = report.members.size() - 1;
  const bool failed = report.outcome == RoundOutcome::failed;
  std::string text = fmt::format("{} with {} other{} in group {} of {} after {:.2f} s",
                                 failed ? "failed to average" : "averaged", others,
                                 others == 1 ? "" : "s", report.group, report.grid.text(), took);
  if (!failed && averaged < std::ssize(report.chunks)) {
    text += fmt::format(", {} of {} chunks", averaged, report.chunks.size());
  }
  return text;
}

}  // namespace

std::string describe(const RoundReport& report) {
  std::string text = fmt::format("step {}, round {}: {}", report.time.step, report.time.round,
                                 what_came_of(report));
  for (const LostPeer& lost : report.lost) {
    text += fmt::format("; lost {} ({})", lost.peer.brief(), lost.sentence);
  }
  return text;
}

void NoticeBoard::round_ended(const RoundReport& report, const WeightedVector&) {
  const std::lock_guard lock(mutex_);
  notices_.push_back({describe(report), report});
  chunks_ += report.chunks.size();
  while (notices_.size() > notices_kept || (chunks_ > chunks_kept && notices_.size() > 1)) {
    drop_first();
  }
}

void NoticeBoard::post(const PartitionNews& news) {
  const std::lock_guard lock(mutex_);
  about_partition_ = describe(news);
  if (partitions_.size() == notices_kept) partitions_.erase(partitions_.begin());
  partitions_.push_back({about_partition_, news.healed, news.peers});
}

std::vector<PartitionNotice> NoticeBoard::take_partitions() {
  const std::lock_guard lock(mutex_);
  return std::exchange(partitions_, {});
}

std::string NoticeBoard::about_partition() const {
  const std::lock_guard lock(mutex_);
  return about_partition_;
}

void NoticeBoard::drop_first() {
  chunks_ -= notices_.front().report.chunks.size();
  notices_.pop_front();
  ++dropped_;
}

std::vector<Notice> NoticeBoard::take() {
  const std::lock_guard lock(mutex_);
  std::vector<Notice> taken(std::make_move_iterator(notices_.begin()),
                            std::make_move_iterator(notices_.end()));
  notices_.clear();
  chunks_ = 0;
  return taken;
}

std::uint64_t NoticeBoard::dropped() const {
  const std::lock_guard lock(mutex_);
  return dropped_;
}

}  // namespace moshpit
