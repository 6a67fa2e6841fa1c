// Pace: how fast all links of a peer that lead far away send together. A pure machine.
//
// Each TCP connection fills a line's queue until packets are lost. When a whole group does so at
// once, everybody waits for the connection that lost most. So a peer's links take turns, at the
// rate of their common line: what is known of a way is shared by the connections of a host, as in
// RFC 3124. A peer knows two things of its line: what arrives, and how long the queue in front of
// it is, because that delays all links alike. The pace is what arrived at best, a little more while
// there is no queue, and less while there is a long one. Until there is a queue or much is lost,
// there is none: TCP alone is the fastest on a line that nobody fills.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>

#include "moshpit/time.hpp"
#include "net/delivery_rate.hpp"

namespace moshpit {

// What those links did since they were looked at before.
struct LineLook {
  std::uint64_t sent = 0;       // bytes
  std::uint64_t delivered = 0;  // of those and of earlier ones
  std::size_t under_way = 0;    // links with bytes that have not arrived yet
  std::size_t busy = 0;         // links on which much arrived
  std::uint64_t resent = 0;     // bytes that were lost
  std::size_t lossy = 0;        // links on which something was
  Duration queue{};             // by which the least delayed of the busy ones is delayed
  bool waited = false;          // somebody had to wait for the pace
  bool has_one_link = false;    // no other one has been busy lately
};

class Pace {
 public:
  static constexpr Duration between_looks = std::chrono::milliseconds(50);

  // 0: as fast as TCP sends.
  std::uint64_t bytes_per_second() const { return static_cast<std::uint64_t>(rate_); }

  void see(const LineLook& look, Time now);

 private:
  // A line whose queue holds less than this loses packets before it is seen to be full.
  static constexpr Duration usual_queue = std::chrono::milliseconds(15);

  bool loses_much(const LineLook& look);
  double gain(Duration queue) const;
  void lost(Duration queue, Time now);
  bool is_left_to_tcp(bool is_full, Time now);

  DeliveryRate line_;
  double rate_ = 0;
  bool begun_ = false;
  double sent_ = 0;  // lately
  double resent_ = 0;
  Duration wanted_queue_ = usual_queue;
  std::size_t free_looks_ = 0;  // one after the other, in which there was no queue
  std::optional<Time> full_since_;
  Time lossy_until_{};
  Time left_until_{};
  Time seen_{};
};

}  // namespace moshpit
