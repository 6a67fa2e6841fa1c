#include "net/stripes.hpp"

#include <algorithm>

#include "base/assert.hpp"

namespace moshpit {
namespace {

constexpr std::size_t position_size = sizeof(std::uint64_t);

}  // namespace

Bytes take_stripe(FrameQueue& queue, std::size_t size) {
  MOSHPIT_ASSERT(size <= largest_stripe);
  const std::size_t taken = std::min(size, queue.size());
  Bytes stripe;
  stripe.reserve(frame_header_size + position_size + taken);
  append_little_endian(stripe, static_cast<std::uint32_t>(position_size + taken));
  append_little_endian(stripe, queue.position());
  for (const ByteView piece : queue.take(taken)) {
    stripe.insert(stripe.end(), piece.begin(), piece.end());
  }
  queue.let_go();
  return stripe;
}

void StripeMerger::remove_connection(const FrameReader& reader) {
  connections_.remove_if([&](const Connection& one) { return &one.reader == &reader; });
}

bool StripeMerger::merge(FrameReader& stream, std::size_t enough) {
  while (!broken_ && stream.unread() < enough) {
    const auto next = std::ranges::find_if(
        connections_, [&](Connection& one) { return continues(one, stream.position()); });
    if (next == connections_.end()) break;
    stream.feed(ByteView(next->first).subspan(position_size));
    next->first.clear();
  }
  return !broken_;
}

bool StripeMerger::continues(Connection& connection, std::uint64_t position) {
  while (connection.first.empty()) {
    auto frame = connection.reader.take();
    broken_ = broken_ || connection.reader.too_large();
    if (!frame) return false;
    connection.first = *std::move(frame);
  }
  const Bytes& stripe = connection.first;
  broken_ = broken_ || stripe.size() < position_size ||
            read_little_endian<std::uint64_t>(stripe) < position;
  return !broken_ && read_little_endian<std::uint64_t>(stripe) == position;
}

bool StripeMerger::is_waiting() const {
  return std::ranges::any_of(connections_, [](const Connection& one) {
    return !one.first.empty() || one.reader.is_amid_a_frame();
  });
}

}  // namespace moshpit
