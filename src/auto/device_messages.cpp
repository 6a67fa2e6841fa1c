#include "auto/device_messages.hpp"

#include <algorithm>
#include <cmath>
#include <utility>
#include <vector>

#include "auto/change_sketcher.hpp"
#include "codec/block_rows.hpp"

namespace moshpit {
namespace {

constexpr std::uint32_t begins_chunk = 1U << 9U;
constexpr std::uint32_t begins_bundle = 1U << 10U;

std::size_t in_whole_words(std::size_t bytes) { return (bytes + 7) / 8 * 8; }

template <class Items>
void append_array(std::string& message, const Items& items) {
  const std::uint64_t size = std::span(items).size_bytes();
  message.append(reinterpret_cast<const char*>(&size), sizeof(size));
  if (size > 0) message.append(reinterpret_cast<const char*>(items.data()), size);
  message.resize(in_whole_words(message.size()));
}

template <class Items>
Items taken_from(std::string_view& answer, Items items) {
  const auto bytes = std::as_writable_bytes(std::span(items));
  answer.remove_prefix(answer.copy(reinterpret_cast<char*>(bytes.data()), bytes.size()));
  return items;
}

MagnifiedByChunk magnified_by_chunk(const Pass& pass) {
  MagnifiedByChunk all;
  for (const ChunkShape& chunk : pass.chunks) all.push_back(pass.magnified_in(chunk));
  return all;
}

void append_magnified(std::string& message, const MagnifiedInRows& magnified) {
  append_array(message, magnified.places);
  append_array(message, magnified.factors);
}

}  // namespace

std::string rows_message(std::span<const ChunkShape> chunks, std::span<const float> trial) {
  std::vector<std::uint8_t> sizes;
  std::vector<std::uint16_t> codes;
  std::uint32_t begins = 0;
  const auto add_rows = [&](const Stretch& one, const ChunkShape& chunk) {
    for (std::size_t i = 0; i < one.blocks(); ++i) {
      const std::size_t first = chunk.tensors.first + one.first + i * Rotation::block;
      sizes.push_back(static_cast<std::uint8_t>(one.size_of_block(i)));
      codes.push_back(
          static_cast<std::uint16_t>(ChangeSketcher::draw_at(first) | std::exchange(begins, 0)));
    }
  };
  for (const ChunkShape& chunk : chunks) {
    begins = begins_chunk;
    const std::vector<Stretch> stretches = stretches_of(chunk);
    for (std::span<const Stretch> rest = stretches; !rest.empty();) {
      begins |= begins_bundle;
      for (const Stretch& one : take_bundle(rest)) add_rows(one, chunk);
    }
  }
  std::string message;
  append_array(message, sizes);
  append_array(message, codes);
  append_array(message, trial);
  return message;
}

bool suits_device(const PassOrder& order) {
  return order.codec == Codec::int1 && !order.copies_weights;
}

bool suits_device(const Pass& pass) {
  return suits_device(pass.order) && !pass.overwrites && pass.base.data() == pass.anchor.data() &&
         is_int1(pass.under_way) && std::ranges::all_of(pass.means, is_int1) &&
         std::ranges::all_of(pass.taken, is_int1, &TakenWork::work);
}

std::string pass_message(const Pass& pass, PassTarget target) {
  const bool packs = pass.order.kind == PassOrder::Kind::pack;
  std::string message;
  message.reserve((pass.means.size() + pass.taken.size() + 1) * (pass.range.size() / 5));
  append_array(
      message,
      std::array{static_cast<double>(target), static_cast<double>(pass.range.begin),
                 static_cast<double>(pass.order.kind), static_cast<double>(pass.means.size()),
                 static_cast<double>(pass.taken.size()), pass.mean_pull, pass.beyond,
                 pass.beyond_per_share, pass.drift.is_kept ? 1.0 : 0.0, pass.drift.advance,
                 pass.drift.renewal});
  std::vector<RowBits> flips;
  for (std::uint32_t i = 0; packs && i < pass.chunks.size(); ++i) {
    flips.push_back(flips_of(pass.order.seed + i));
  }
  append_array(message, flips);
  const auto append_packed = [&](const Packed& packed, double factor) {
    const RowsToUnpack rows = rows_to_unpack(pass.chunks, packed, static_cast<float>(factor));
    append_array(message, rows.flips);
    append_array(message, rows.scales);
    append_array(message, rows.negative);
    append_array(message, rows.masked);
    append_array(message, rows.zeros);
    append_magnified(message, rows.magnified);
  };
  for (const Packed& mean : pass.means) append_packed(mean, 1);
  for (const auto& [work, pull] : pass.taken) append_packed(work, -pull);
  if (packs && !pass.under_way.empty()) append_packed(pass.under_way, -1);
  append_magnified(message, magnified_in_rows(pass.chunks, magnified_by_chunk(pass)));
  return message;
}

std::optional<PassResult> result_from(const Pass& pass, std::string_view answer) {
  if (answer.empty()) return std::nullopt;
  PassResult result{.squares = taken_from(answer, std::array<float, 1>())[0]};
  for (ChangeSketch* sketch : {&result.rest, &result.change}) {
    *sketch = ChangeSketcher::sketch_of(taken_from(answer, ChangeSketcher::SumsByTurn()));
  }
  if (pass.order.kind != PassOrder::Kind::pack) return result;
  const std::size_t count = answer.size() / (sizeof(float) + 2 * sizeof(RowBits));
  const auto magnitudes = taken_from(answer, std::vector<float>(count));
  const ByteView bits = std::as_bytes(std::span(answer));
  const TransformedRows rows{magnitudes, bits.first(bits.size() / 2), bits.last(bits.size() / 2)};
  if (std::ranges::all_of(rows.magnitudes, [](float sum) { return std::isfinite(sum); })) {
    result.packed = packed_from(pass.chunks, rows, pass.order.seed, magnified_by_chunk(pass));
  } else {
    result.squares = HUGE_VAL;
    result.packed = {pass.range.size(), std::vector<PackedChunk>(pass.chunks.size())};
  }
  return result;
}

}  // namespace moshpit
