#include "torch/tensor_layout.hpp"

#include <algorithm>
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <map>
#include <numeric>
#include <sstream>
#include <utility>

namespace moshpit {
namespace {

using Lines = std::vector<std::string>;

// Lines of frozen parameters only order them for their fingerprint. They may differ, because a run
// may let its peers hold them in other forms (RunPlan::frozen).
constexpr const char* frozen_kind = "frozen";

const char* kind_of(TensorRole role) {
  switch (role) {
    case TensorRole::parameter:
      return "parameter";
    case TensorRole::frozen:
      return frozen_kind;
    case TensorRole::buffer:
      return "buffer";
    case TensorRole::optimizer_state:
    case TensorRole::step_count:
      return "optimizer";
    default:
      return "averaged";
  }
}

std::string line_of(const ModuleTensor& listed) {
  const bool is_scalar = listed.role == TensorRole::step_count;
  const auto shape = is_scalar ? std::vector<std::int64_t>() : listed.shape;
  std::string line =
      fmt::format("{} {} [{}]", kind_of(listed.role), listed.name, fmt::join(shape, ", "));
  if (listed.role == TensorRole::buffer) line += fmt::format(" {}", c10::toString(listed.dtype));
  std::ranges::replace(line, '\n', ' ');
  return line;
}

std::string flag_line_of(const ModuleTensor& listed) {
  std::string line = fmt::format("changed {} []", listed.name);
  std::ranges::replace(line, '\n', ' ');
  return line;
}

// The line without its shape and dtype.
std::string key_of(const std::string& line) { return line.substr(0, line.rfind(" [")); }

Lines split_lines(const std::string& text) {
  Lines lines;
  std::istringstream stream(text);
  for (std::string line; std::getline(stream, line);) lines.push_back(line);
  return lines;
}

Lines lines_in_order(const std::vector<ModuleTensor>& tensors, const TensorLayout& layout) {
  Lines lines;
  lines.reserve(tensors.size());
  for (const std::size_t index : layout.order) lines.push_back(line_of(tensors[index]));
  for (const std::size_t index : layout.order) {
    if (layout.is_tracked(tensors[index])) lines.push_back(flag_line_of(tensors[index]));
  }
  return lines;
}

int section_of(const ModuleTensor& listed, const TensorLayout& layout) {
  if (listed.role == TensorRole::parameter) return 0;
  if (layout.is_statistic(listed)) return 1;
  if (listed.role == TensorRole::optimizer_state) return 3;
  if (listed.role == TensorRole::step_count) return 4;
  return 2;
}

// Tensors that `wanted` does not name stay in the order of the module.
void sort_tensors(const std::vector<ModuleTensor>& tensors, const Lines& wanted,
                  TensorLayout& layout) {
  std::map<std::string, std::size_t> positions;
  for (std::size_t i = 0; i < wanted.size(); ++i) positions.emplace(key_of(wanted[i]), i);
  std::vector<std::pair<int, std::size_t>> ranks;
  ranks.reserve(tensors.size());
  for (const ModuleTensor& listed : tensors) {
    const auto found = positions.find(key_of(line_of(listed)));
    ranks.emplace_back(section_of(listed, layout),
                       found != positions.end() ? found->second : wanted.size() + ranks.size());
  }
  layout.order.resize(tensors.size());
  std::iota(layout.order.begin(), layout.order.end(), std::size_t{0});
  std::sort(layout.order.begin(), layout.order.end(),
            [&](std::size_t left, std::size_t right) { return ranks[left] < ranks[right]; });
}

bool has_key_of(const Lines& lines, const std::string& line) {
  const std::string key = key_of(line);
  return std::ranges::any_of(lines, [&](const std::string& one) { return key_of(one) == key; });
}

// Empty if there is none. A line of another peer may have any length, so it is cut.
std::string first_difference(Lines ours, Lines theirs) {
  const auto is_frozen = [](const std::string& line) { return line.starts_with(frozen_kind); };
  std::erase_if(ours, is_frozen);
  std::erase_if(theirs, is_frozen);
  const auto [our, their] = std::mismatch(ours.begin(), ours.end(), theirs.begin(), theirs.end());
  if (our == ours.end() && their == theirs.end()) return {};
  if (our == ours.end() || (their != theirs.end() && !has_key_of(ours, *their))) {
    return fmt::format("The run's model has '{:.300}', but this model does not", *their);
  }
  if (their == theirs.end() || !has_key_of(theirs, *our)) {
    return fmt::format("This model has '{}', but the run's does not", *our);
  }
  return fmt::format("This model has '{}' where the run's has '{:.300}'", *our, *their);
}

}  // namespace

bool TensorLayout::is_statistic(const ModuleTensor& listed) const {
  switch (listed.role) {
    case TensorRole::averaged_buffer:
    case TensorRole::running_statistic:
    case TensorRole::batch_count:
      return true;
    case TensorRole::averaged_frozen:
      return !text.empty();
    case TensorRole::buffer:
      return text.empty() && listed.values.defined();
    default:
      return false;
  }
}

bool TensorLayout::is_tracked(const ModuleTensor& listed) const {
  return listed.role == TensorRole::buffer && listed.dtype == torch::kFloat32 &&
         tracked.contains(listed.name);
}

bool TensorLayout::is_compared(const ModuleTensor& listed) const {
  return listed.is_frozen() && !is_statistic(listed);
}

std::string own_layout(const std::vector<ModuleTensor>& tensors) {
  TensorLayout layout{"any text", {}};
  for (const ModuleTensor& listed : tensors) {
    if (listed.role == TensorRole::buffer && listed.values.defined()) {
      layout.tracked.insert(listed.name);
    }
  }
  sort_tensors(tensors, {}, layout);
  return fmt::format("{}", fmt::join(lines_in_order(tensors, layout), "\n"));
}

Result<TensorLayout> match_layout(const std::vector<ModuleTensor>& tensors, std::string text) {
  const Lines wanted = split_lines(text);
  TensorLayout layout{std::move(text), {}};
  // The run decides, because this module's buffers need not be finite before it has joined.
  const std::set<std::string> lines(wanted.begin(), wanted.end());
  for (const ModuleTensor& listed : tensors) {
    if (lines.contains(flag_line_of(listed))) layout.tracked.insert(listed.name);
  }
  sort_tensors(tensors, wanted, layout);
  if (layout.text.empty()) return layout;
  const std::string difference = first_difference(lines_in_order(tensors, layout), wanted);
  if (difference.empty()) return layout;
  return Error(ErrorCode::incompatible,
               difference +
                   ": use the same model, optimizer and ModuleOptions as the run's first "
                   "peer.");
}

}  // namespace moshpit
