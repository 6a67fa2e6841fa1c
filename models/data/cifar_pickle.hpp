// Reads a batch of CIFAR's Python version, which torchvision downloads: a pickled dict with an
// N x 3072 byte array "data" and a list "labels" or "fine_labels". It only walks through the
// pickle's opcodes and executes nothing. Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

namespace moshpit {

struct PickledBatch {
  std::vector<std::uint8_t> images;  // 3072 bytes for each label
  std::vector<std::uint32_t> labels;
};

// Nothing if the pickle is truncated, is not of protocol 2 to 5, or holds something else.
std::optional<PickledBatch> unpickle_batch(std::string_view pickle);

}  // namespace moshpit
