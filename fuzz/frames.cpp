// What a link carries inside TLS: frames, stripes, and chunks with the values of each codec.
#include "net/frames.hpp"

#include <array>
#include <cmath>

#include "codec/codec.hpp"
#include "fuzz/fuzzer.hpp"
#include "net/stripes.hpp"
#include "wire/chunk.hpp"
#include "wire/envelope.hpp"

namespace moshpit {
namespace {

constexpr std::size_t striped_connections = 3;

Bytes framed(const Bytes& frame) {
  FrameQueue queue;
  queue.add_bulk(frame);
  Bytes stream;
  for (const ByteView piece : queue.take(queue.size())) append(stream, piece);
  return stream;
}

// Takes the whole frames, and returns the bytes that they were on the stream.
Bytes take_frames(FrameReader& reader) {
  Bytes stream;
  while (const auto frame = reader.take()) {
    append(stream, framed(*frame));
    const auto envelope = open_envelope(*frame);
    MOSHPIT_ASSERT(!envelope || in_envelope(*envelope, without_envelope(*frame)) == *frame);
  }
  return stream;
}

// The limit is raised halfway, as it is after a member's greeting.
bool check_frames(ByteView input) {
  FuzzInput in(input);
  const std::size_t piece = 1 + in.two_bytes();
  const std::size_t first_limit = in.byte();
  const std::size_t limit = first_limit + 2 * in.two_bytes();
  const ByteView stream = in.rest();
  FrameReader reader;
  reader.set_limit(first_limit);
  Bytes taken;
  while (!in.rest().empty()) {
    reader.feed(in.take(piece));
    if (in.rest().size() <= stream.size() / 2) reader.set_limit(limit);
    append(taken, take_frames(reader));
  }
  MOSHPIT_ASSERT(as_text(stream).starts_with(as_text(taken)));
  const ByteView left = stream.subspan(taken.size());
  if (left.size() < frame_header_size) return left.empty();
  const std::size_t claimed = read_little_endian<std::uint32_t>(left);
  MOSHPIT_ASSERT(reader.too_large() == (claimed > limit));
  MOSHPIT_ASSERT(claimed > limit || claimed > left.size() - frame_header_size);
  return false;
}

struct StripedLink {
  StripedLink() {
    for (FrameReader*& connection : connections) connection = &merger.add_connection();
  }

  StripeMerger merger;
  std::array<FrameReader*, striped_connections> connections{};
  FrameReader stream;
};

// Any bytes, on any of the connections.
bool check_raw_stripes(ByteView input) {
  StripedLink link;
  bool sound = true;
  for (FuzzInput in(input); !in.rest().empty();) {
    FrameReader& connection = *link.connections[in.byte() % striped_connections];
    connection.feed(in.field());
    const bool was_sound = std::exchange(sound, link.merger.merge(link.stream, 64));
    MOSHPIT_ASSERT(was_sound || !sound);
    MOSHPIT_ASSERT(link.stream.position() <= input.size());
    take_frames(link.stream);
  }
  return sound && !link.merger.is_waiting();
}

// However a frame is cut into stripes, and whichever connection is early, it arrives whole.
bool check_stripe_order(ByteView input) {
  FuzzInput in(input);
  const Bytes frame = to_bytes(in.field());
  FrameQueue queue;
  queue.add_bulk(frame);
  std::array<Bytes, striped_connections> sent;
  while (!queue.empty()) {
    const std::size_t size = in.rest().empty() ? largest_stripe : 1 + in.byte();
    append(sent[in.byte() % striped_connections], take_stripe(queue, size));
  }
  StripedLink link;
  for (std::size_t i = 0; i < striped_connections; ++i) {
    link.connections[i]->feed(sent[i]);
    MOSHPIT_ASSERT(link.merger.merge(link.stream, first_frame_limit));
  }
  MOSHPIT_ASSERT(link.stream.take() == frame && !link.merger.is_waiting());
  return true;
}

bool check_values(Codec codec, ByteView encoded, std::size_t elements) {
  std::vector<float> values(elements);
  std::vector<float> sum(elements);
  decode(codec, encoded, elements, 0, values);
  const std::array chunks{WeightedChunk{codec, encoded, 1}};
  const bool has_finite_sum = weighted_sum(chunks, sum);
  const bool is_sound = all_finite(codec, encoded, elements);
  if (codec == Codec::fp32) MOSHPIT_ASSERT(copy_finite(encoded, sum) == is_sound);
  if (!is_sound) return false;
  MOSHPIT_ASSERT(std::ranges::all_of(values, [](float value) { return std::isfinite(value); }));
  MOSHPIT_ASSERT(has_finite_sum && sum == values);
  Bytes again(encoded.size());
  MOSHPIT_ASSERT(encode(codec, values, again) && all_finite(codec, again, elements));
  return true;
}

bool check_chunk(ByteView input) {
  const auto chunk = decode_chunk(input);
  if (!chunk) return false;
  MOSHPIT_ASSERT(same_bytes(joined({chunk_frame(chunk->header), chunk->values}), input));
  const std::size_t size = encoded_size(chunk->header.codec, chunk->header.elements);
  if (size > chunk->values.size()) return false;
  // The reducer refuses surplus bytes. Here they are dropped, so that more inputs reach a codec.
  const Bytes encoded = to_bytes(chunk->values.first(size));
  return check_values(chunk->header.codec, encoded, chunk->header.elements);
}

std::vector<Bytes> chunk_seeds() {
  std::vector<Bytes> seeds;
  for (std::uint32_t number = 0; const auto codec = codec_numbered(number); ++number) {
    for (const std::uint32_t elements : {5U, 600U}) {
      ChunkHeader header;
      header.kind = elements < codec_block ? ChunkKind::result : ChunkKind::contribution;
      header.codec = *codec;
      header.elements = elements;
      std::vector<float> values(elements, 0.25F);
      values.back() = -3;
      Bytes encoded(encoded_size(*codec, elements));
      MOSHPIT_ASSERT(encode(*codec, values, encoded));
      seeds.push_back(joined({chunk_frame(header), encoded}));
    }
  }
  return seeds;
}

}  // namespace

Parsers frame_parsers() {
  const Bytes frame = in_envelope({FrameKind::question, 2, 7}, to_bytes("a question"));
  FrameQueue queue;
  queue.add_bulk(frame);
  const Bytes first = with_length(take_stripe(queue, 7));
  const Bytes second = with_length(take_stripe(queue, largest_stripe));
  const Bytes greeting = with_length(framed({}));
  const Bytes one = byte_list({1});
  const Bytes other = byte_list({2});
  return {
      {"frames", check_frames, {joined({byte_list({6, 0, 8, 99, 0}), framed(frame), framed({})})}},
      {"stripes", check_raw_stripes, {joined({one, greeting, one, second, other, first})}},
      {"stripe order", check_stripe_order, {joined({with_length(frame), byte_list({3, 2, 5, 0})})}},
      {"chunks", check_chunk, chunk_seeds()}};
}

}  // namespace moshpit
