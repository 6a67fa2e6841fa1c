#include "net/stripes.hpp"

#include <array>
#include <gtest/gtest.h>
#include <vector>

#include "base/random.hpp"

namespace moshpit {
namespace {

constexpr std::size_t no_pause = std::size_t{1} << 30U;

TEST(Stripes, TheStreamIsRestoredWhicheverConnectionIsLate) {
  Random random(1);
  FrameQueue queue;
  std::vector<Bytes> frames(50);
  for (Bytes& frame : frames) {
    frame.resize(random.below(3000));
    random.fill(frame);
    queue.add_bulk(frame);
  }
  FrameReader stream;
  Bytes on_the_first;
  for (const ByteView piece : queue.take(1001)) {
    on_the_first.insert(on_the_first.end(), piece.begin(), piece.end());
  }
  StripeMerger merger;
  const std::array readers{&merger.add_connection(), &merger.add_connection()};
  for (FrameReader* reader : readers) reader->feed(Bytes(frame_header_size));  // the greeting
  while (!queue.empty()) {
    FrameReader* reader = readers.at(random.below(readers.size()));
    reader->feed(take_stripe(queue, 1 + random.below(2000)));
  }
  ASSERT_TRUE(merger.merge(stream, no_pause));
  EXPECT_EQ(stream.position(), 0U);
  EXPECT_TRUE(merger.is_waiting());

  stream.feed(on_the_first);
  ASSERT_TRUE(merger.merge(stream, 5000));
  EXPECT_LT(stream.unread(), 10'000U) << "merging pauses while nobody takes frames";
  ASSERT_TRUE(merger.merge(stream, no_pause));
  for (const Bytes& frame : frames) EXPECT_EQ(stream.take(), frame);
  EXPECT_FALSE(merger.is_waiting());
}

TEST(Stripes, ARepeatedShortOrOversizedStripeBreaksTheStream) {
  FrameQueue queue;
  queue.add_bulk(Bytes(10));
  const Bytes good = take_stripe(queue, largest_stripe);
  Bytes too_short;
  append_little_endian(too_short, std::uint32_t{4});
  append_little_endian(too_short, std::uint32_t{14});
  Bytes too_long;
  append_little_endian(too_long, std::uint32_t{first_frame_limit + 1});
  for (const Bytes& bad : {good, too_short, too_long}) {
    StripeMerger merger;
    FrameReader stream;
    FrameReader& reader = merger.add_connection();
    reader.feed(good);
    ASSERT_TRUE(merger.merge(stream, no_pause));
    reader.feed(bad);
    EXPECT_FALSE(merger.merge(stream, no_pause));
    EXPECT_EQ(stream.position(), 14U);
  }
}

}  // namespace
}  // namespace moshpit
