// Parses RunPlan::layout, as a TorchModel (python/moshpit/_state/layout.py) or the LibTorch adapter
// (torch/tensor_layout.hpp) writes it. The text comes from a file and may be anything. Any thread.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "moshpit/result.hpp"

namespace moshpit {

struct LayoutLine {
  std::string kind;
  std::string name;
  std::vector<std::uint64_t> shape;
  std::string detail;          // usually the dtype; may be empty
  std::uint64_t elements = 1;  // the product of the shape, at most 2^48
};

struct ParsedLayout {
  std::vector<LayoutLine> lines;
  bool is_from_python = false;
};

// The error is ErrorCode::incompatible.
Result<ParsedLayout> parse_layout(std::string_view text);

}  // namespace moshpit
