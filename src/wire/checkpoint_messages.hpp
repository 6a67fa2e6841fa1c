// The header of a checkpoint file: everything but the values of its sections. A file from a disk is
// foreign: decoding believes nothing.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/bytes.hpp"
#include "base/hash.hpp"
#include "moshpit/checkpoint.hpp"
#include "wire/checkpoint_health.hpp"

namespace moshpit {

struct CheckpointHeader {
  Checkpoint checkpoint;  // its sections without values
  struct Section {
    std::uint64_t elements = 0;
    Digest digest{};
  };
  std::vector<Section> sections;       // of those
  std::optional<HealthRecord> health;  // format version 1 has none
};

inline constexpr std::size_t checkpoint_parts_limit = 1000;  // sections; notes
inline constexpr std::size_t checkpoint_text_limit = 64 * 1024;

Bytes encode(const CheckpointHeader& header);
// Its length depends only on header.checkpoint, so it can be written after the values behind it.
Bytes encode_padded(const CheckpointHeader& header);
std::optional<CheckpointHeader> decode_checkpoint_header(ByteView bytes);

}  // namespace moshpit
