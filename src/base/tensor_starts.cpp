#include "base/tensor_starts.hpp"

#include <algorithm>

#include "base/fragments.hpp"
#include "base/layout_lines.hpp"

namespace moshpit {
namespace {

std::vector<std::uint64_t> parameter_starts(const RunPlan& plan) {
  const auto layout = parse_layout(plan.layout);
  if (!layout) return {};
  std::vector<std::uint64_t> starts;
  std::uint64_t end = 0;
  for (const LayoutLine& line : layout->lines) {
    if (line.kind != "parameter" || line.elements == 0) continue;
    const std::uint64_t length = line.elements * (line.detail.starts_with("complex") ? 2 : 1);
    if (length > plan.changes - end) return {};
    starts.push_back(end);
    end += length;
  }
  if (end != plan.changes) return {};
  return starts;
}

}  // namespace

std::vector<std::vector<std::size_t>> tensor_starts_of_changes(const RunPlan& plan) {
  const std::vector<std::uint64_t> starts = parameter_starts(plan);
  std::vector<std::vector<std::size_t>> by_fragment(plan.fragments);
  for (std::size_t fragment = 0; fragment < by_fragment.size(); ++fragment) {
    const Range range = share_of(plan, plan.changes, fragment);
    auto start = std::ranges::upper_bound(starts, range.begin);
    for (; start != starts.end() && *start < range.end; ++start) {
      by_fragment[fragment].push_back(*start - range.begin);
    }
  }
  return by_fragment;
}

}  // namespace moshpit
