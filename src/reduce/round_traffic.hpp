// RoundTraffic: what the links of one round have carried, and how fast this peer's line was at its
// best. One thread: the loop's.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include "moshpit/report.hpp"
#include "net/network.hpp"
#include "reduce/measured_bandwidth.hpp"
#include "reduce/small_round_rate.hpp"
#include "wire/group.hpp"

namespace moshpit {

class RoundTraffic {
 public:
  // The group outlives it. `burst`: the bytes of frames that may end together (PeakRate).
  RoundTraffic(Network& network, const Group& group, std::uint64_t burst);

  // The round begins here. What came before has waited for it, and says nothing of the line.
  void begin(std::uint64_t chunk_bytes_received);
  // When look_at_start() is due.
  Time end_of_window() const { return start_ + window_; }
  void look_at_start();
  // Handed to the link.
  void sent(std::size_t to, std::size_t bytes) { lines_[to].sent += bytes; }
  // At most so many bytes wait on the link now.
  void drained(std::size_t to, std::size_t window);
  // `chunk_bytes_received`: from all members, since the round began.
  void came(std::size_t from, std::size_t bytes, std::uint64_t chunk_bytes_received);
  void contribution_came(std::size_t from, std::size_t bytes);
  void site_mean_came(const MemberSet& contributors);
  void result_came(std::size_t author) {
    if (author < lines_.size()) lines_[author].is_owner = true;
  }
  // The member's frame was the last one that a chunk of this peer's slice waited for.
  void completed_by(std::size_t member);

  std::uint64_t sent_to(std::size_t member) const { return lines_[member].sent; }
  bool has_heard(std::size_t member) const { return lines_[member].came > 0; }
  std::vector<MemberTraffic> of_members() const;

  // What so many bytes are on the line.
  std::uint64_t on_the_wire(std::uint64_t bytes) const;
  // A round that has ended within the window has left nothing waiting.
  RoundStart start(std::uint64_t vector_bytes) const;
  const PeakRate& up() const { return up_; }
  const PeakRate& down() const { return down_; }
  // In bytes a second, if all links were as fast as the relayed ones; 0 if those brought no
  // contribution. Nothing unless the group has both such links and an open port.
  std::optional<double> rate_through_helpers() const;

 private:
  void measure_up();
  std::uint64_t waiting() const;

  struct Line {
    std::uint64_t sent = 0;
    std::uint64_t left = 0;  // so many of them this machine, when the link had drained last
    std::uint64_t arrived = 0;
    std::uint64_t came = 0;
    Time last_came{};
    Duration waited{0};
    Duration contributed{0};
    std::uint64_t came_until_contributed = 0;
    bool is_owner = false;
  };

  Network& network_;
  const Group& group_;
  Time start_;
  Duration window_;
  std::uint64_t arrived_before_ = 0;  // of all that this peer had sent when the round began
  std::optional<RoundStart> after_window_;
  std::vector<Line> lines_;  // one a member
  PeakRate up_;
  PeakRate down_;
  std::uint64_t arrived_ = 0;  // over all of them
  Time measured_{};
  Time last_completed_ = start_;
};

}  // namespace moshpit
