// Tunnel: one end of a reliable stream of frames between two peers, through any number of helpers.
// A pure machine.
//
// Frames are cut into numbered segments, which the sender keeps until the receiver acknowledges
// them. So a helper holds no more than the senders' windows, and what is lost with one helper is
// sent again through another. A bulk segment takes the helper with the fewest bytes in flight.
// Control segments take all helpers, so that one that freezes does not make a peer look silent.
// As on any link, control frames overtake bulk frames, and never the reverse.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <vector>

#include "base/bytes.hpp"
#include "base/shared_bytes.hpp"
#include "moshpit/ids.hpp"
#include "wire/relay_packet.hpp"

namespace moshpit {

class Tunnel {
 public:
  // Of each kind, the sender is at most so far ahead of the first segment that has not arrived.
  // This bounds the receiver's buffer when one helper is slower than another.
  static constexpr std::size_t span_limit = std::size_t{16} << 20;

  // The header's `peer` and `tunnel` are left to the caller.
  struct Packet {
    PeerId helper;
    RelayHeader header;
    SharedBytes payload{};
  };

  // Both also mean that packets through this helper may have been lost.
  void route_up(const PeerId& helper);
  void route_down(const PeerId& helper);
  std::vector<PeerId> helpers() const;

  void send(ByteView frame, bool is_bulk);
  // Tells the other end that nothing follows what has been sent so far.
  void close();
  // What is to be sent now, with at most about `window` bulk bytes in flight through each helper.
  std::vector<Packet> take_packets(std::size_t window);

  // Foreign bytes. Anything that breaks the rules ends the tunnel.
  void receive(const PeerId& helper, const RelayHeader& header, Bytes payload);
  std::optional<Bytes> next_frame();

  // Nothing more will arrive, but next_frame() may still have frames.
  bool has_ended() const;
  std::size_t unsent() const { return control_.unsent + bulk_.unsent; }
  std::size_t unacknowledged() const { return control_.unacknowledged + bulk_.unacknowledged; }
  // Through the helper that has the most.
  std::size_t in_flight() const;
  bool has_bulk() const { return !bulk_.queue.empty(); }
  bool is_inside_a_frame() const { return !bulk_.partial.empty() || !bulk_.early.empty(); }

 private:
  struct Outgoing {
    RelayHeader header;
    SharedBytes payload;
    std::optional<PeerId> through{};  // of a bulk segment in flight
    bool has_arrived = false;
  };
  struct Incoming {
    RelayHeader header;
    Bytes payload;
  };
  // Control or bulk segments, in both directions.
  struct Lane {
    std::deque<Outgoing> queue;  // from the number `first` on
    std::uint64_t first = 0;
    std::size_t sent = 0;    // so many of the queue have been sent at least once
    std::size_t cursor = 0;  // none before it is to be sent again
    std::size_t span = 0;    // the cost of those that have been sent
    std::size_t unsent = 0;  // bytes
    std::size_t unacknowledged = 0;

    std::map<std::uint64_t, Incoming> early;
    std::size_t early_cost = 0;
    std::uint64_t complete = 0;  // so many have been put in order
    Bytes partial;
  };

  static bool may_send_next(Lane& lane);
  void send_again(const PeerId& helper);
  void take_segment(Lane& lane, std::uint64_t number, Incoming segment);
  void put_in_order(Lane& lane);
  void take_ack(Lane& lane, std::uint64_t complete);
  void arrived(Lane& lane, Outgoing& segment);

  std::map<PeerId, std::size_t> in_flight_;  // bulk bytes, for each helper with a route
  Lane control_;
  Lane bulk_;
  std::vector<Packet> due_;
  std::deque<Bytes> frames_;
  std::optional<RelayHeader> their_close_;
  bool is_broken_ = false;
};

}  // namespace moshpit
