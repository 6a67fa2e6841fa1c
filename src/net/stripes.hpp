// Stripes: the pieces in which a link's byte stream travels over parallel connections. Pure.
//
// A stripe is a frame (frames.hpp) that holds its position in the stream, as a little-endian u64,
// and the stream's bytes from there on. An empty frame is a greeting. Positions increase on each
// connection, so the stripe that is needed next is always the first one of some connection, and a
// connection that is far ahead can wait without blocking the others.
#pragma once

#include <cstddef>
#include <cstdint>
#include <list>

#include "base/bytes.hpp"
#include "net/frames.hpp"

namespace moshpit {

// Of the stream's bytes in one stripe. It stays below the limit of a FrameReader.
inline constexpr std::size_t largest_stripe = first_frame_limit / 2;

// The next `size` bytes of the queue at most, as they go on a connection.
Bytes take_stripe(FrameQueue& queue, std::size_t size);

// Puts the stripes of all connections back in order.
class StripeMerger {
 public:
  // Where the bytes of one more connection go. The reader lives until it is removed.
  FrameReader& add_connection() { return connections_.emplace_back().reader; }
  void remove_connection(const FrameReader& reader);

  // Feeds `stream` the stripes that continue it, until it holds `enough` unread bytes. False, from
  // then on, if a stripe is malformed or lies in the past.
  bool merge(FrameReader& stream, std::size_t enough);

  // Whether a stripe has arrived, or begun to, that is not merged yet.
  bool is_waiting() const;

 private:
  struct Connection {
    FrameReader reader;
    Bytes first;  // taken from the reader and not merged yet; empty if there is none
  };

  bool continues(Connection& connection, std::uint64_t position);

  std::list<Connection> connections_;
  bool broken_ = false;
};

}  // namespace moshpit
