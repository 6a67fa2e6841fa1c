// The messages of a DevicePacker. Each is a list of arrays: a 64-bit length in bytes, the bytes,
// and zeros up to a multiple of 8. python/moshpit/_state/device_packer.py is the other side. Pure.
#pragma once

#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "auto/pass.hpp"

namespace moshpit {

// For DevicePacker::load. Two arrays: the size, chunk, bundle and sketch draw of each row
// (codec/block_rows.hpp) in int32, and the weights of a trial, which has an anchor of zeros.
std::string rows_message(std::span<const ChunkShape> chunks, std::span<const float> trial = {});

// Whether a device can make it: all is in int1, and the means are the anchor's whole move.
bool suits_device(const PassOrder& order);
bool suits_device(const Pass& pass);

// For DevicePacker::pass. First come doubles: the order's kind, the numbers of means and of taken
// works, mean_pull, beyond, beyond_per_share and the DriftOrder. Then the flips of each chunk that
// is to be packed, and the arrays of a RowsToUnpack for each mean, each taken work, and the work
// under way.
std::string pass_message(const Pass& pass);

// The answer has no lengths: the sum of squares, the SumsByTurn of the rest and of the change, and
// the arrays of a TransformedRows follow each other. Nothing if it is empty.
std::optional<PassResult> result_from(const Pass& pass, std::string_view answer);

}  // namespace moshpit
