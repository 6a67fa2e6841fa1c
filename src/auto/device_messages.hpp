// The messages of a DevicePacker. Each is a list of arrays: a 64-bit length in bytes, the bytes,
// and zeros up to a multiple of 8. python/moshpit/_state/device_messages.py reads them. Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "auto/pass.hpp"

namespace moshpit {

// For DevicePacker::load. Three arrays: the size of each row (codec/block_rows.hpp) in uint8, its
// code in int16, and the weights of a trial. A code has the row's sketch draw in 9 bits, then a bit
// if it begins a chunk, and one if it begins a bundle.
std::string rows_message(std::span<const ChunkShape> chunks, std::span<const float> trial = {});

// Whether a device can make it: all is in int1, and the means are the anchor's whole move.
bool suits_device(const PassOrder& order);
bool suits_device(const Pass& pass);

// `cached`: the means lead to the anchor from the one of the device's previous pass.
enum class PassTarget : std::uint8_t { trial, fragment, cached };

// For DevicePacker::pass. First come doubles: the target, its first value, the order's kind, the
// numbers of means and of taken works, mean_pull, beyond, beyond_per_share and the DriftOrder. Then
// the flips of each chunk that is to be packed, and the arrays of a RowsToUnpack for each mean,
// each taken work, and the work under way. Last come those of the MagnifiedInRows to pack with.
std::string pass_message(const Pass& pass, PassTarget target);

// The answer has no lengths: the sum of squares, the SumsByTurn of the rest and of the change, and
// the arrays of a TransformedRows follow each other. Nothing if it is empty.
std::optional<PassResult> result_from(const Pass& pass, std::string_view answer);

}  // namespace moshpit
