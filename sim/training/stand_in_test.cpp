// The stand-in for a large model, and the fleet benchmark that trains it.
#include <gtest/gtest.h>

#include "base/chunk_layout.hpp"
#include "base/codec_traits.hpp"
#include "codec/codec.hpp"
#include "codec/packing.hpp"
#include "net/network.hpp"
#include "sim/training/fleet_benchmark.hpp"
#include "sim/training/stand_in_charge.hpp"
#include "wire/chunk.hpp"
#include "wire/envelope.hpp"
#include "wire/replica_messages.hpp"

namespace moshpit::sim {
namespace {

using namespace std::chrono_literals;

Bytes frame_with_chunk(Codec codec, std::size_t elements) {
  ChunkHeader header;
  header.codec = codec;
  header.elements = static_cast<std::uint32_t>(elements);
  const std::vector<ChunkShape> shape{{{}, elements}};
  const std::size_t size = has_scales(codec)
                               ? packed_zeros(shape, codec).chunks[0].bytes.view().size()
                               : encoded_size(codec, elements);
  Bytes payload = chunk_frame(header);
  payload.resize(payload.size() + size);
  return in_envelope({FrameKind::message, static_cast<std::uint8_t>(Protocol::reduce)}, payload);
}

TEST(StandIn, TheProductHasTheLayoutThatCheckFleetScalesDown) {
  EXPECT_EQ(ChunkLayout(1000).chunk_elements(), 256U);
  EXPECT_EQ(ChunkLayout(100'000).count(), 64U);
  EXPECT_EQ(ChunkLayout(25'000'000).chunk_elements(), 256 * stand_in_scale);
}

TEST(StandIn, AChunkCostsAsMuchAsTheRealOne) {
  for (const Codec codec : {Codec::int1, Codec::int2, Codec::int4, Codec::bf16, Codec::fp32}) {
    EXPECT_EQ(stand_in_charge(frame_with_chunk(codec, 256)),
              frame_with_chunk(codec, 256 * stand_in_scale).size());
  }
}

TEST(StandIn, DownloadsAndReplayedResultsAreCharged) {
  const PieceUpdate update{1, Bytes(1024), {{0, Codec::int1, Bytes(4 + 36)}}};
  const Bytes frame = in_envelope({FrameKind::answer}, encode(update));
  EXPECT_EQ(stand_in_charge(frame), frame.size() - 1060 + 1060 * stand_in_scale);
}

TEST(StandIn, ARowRefusesBadSettings) {
  FleetRow row;
  for (const char* bad : {"peers", "peers=", "peers=1", "peers=4x", "life=nan", "pears=4"}) {
    EXPECT_FALSE(row.set(bad)) << bad;
  }
  EXPECT_TRUE(row.set("life=1.5"));
  EXPECT_EQ(row.life, 1500ms);
}

TEST(StandIn, AFleetIsNoFasterThanItsLinksAllow) {
  FleetRow row{.peers = 4, .longest_period = 2s, .warm_up = 5s, .measured = 10s};
  const FleetFigures figures = run_fleet(row, 1);
  EXPECT_TRUE(figures.misses(row).empty()) << figures.text();
  EXPECT_NEAR(figures.samples_in_model / figures.samples_computed, 1, 0.1);
  row.longest_period = 375ms;  // for three quarters of 25 Mbit, twice
  EXPECT_EQ(figures.misses(row).size(), 1U) << figures.text();
}

}  // namespace
}  // namespace moshpit::sim
