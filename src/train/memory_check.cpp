#include "train/memory_check.hpp"

#include <algorithm>
#include <fmt/format.h>
#include <fstream>
#include <limits>
#include <sstream>
#include <string>

namespace moshpit {
namespace {

constexpr std::uint64_t no_limit = std::numeric_limits<std::uint64_t>::max();

std::uint64_t bytes_in_meminfo(const std::string& root, const std::string& wanted) {
  std::ifstream table(root + "/proc/meminfo");
  for (std::string line; std::getline(table, line);) {
    std::string name;
    std::uint64_t kibibytes = 0;
    std::istringstream(line) >> name >> kibibytes;
    if (name == wanted) return 1024 * kibibytes;
  }
  return 0;
}

// The least number in the files of this name, from the control group up to the top. "max" is none.
std::uint64_t least_limit(const std::string& top, std::string group, const std::string& name) {
  std::uint64_t least = no_limit;
  while (true) {
    std::uint64_t limit = 0;
    if (std::ifstream(fmt::format("{}{}/{}", top, group, name)) >> limit) {
      least = std::min(least, limit);
    }
    const std::size_t last = group.rfind('/');
    if (last == std::string::npos) return least;
    group.resize(last);
  }
}

// Of version 2 of control groups, whose line is "0::GROUP", or of version 1: "N:memory:GROUP".
std::uint64_t limit_of_control_group(const std::string& root) {
  std::ifstream groups(root + "/proc/self/cgroup");
  const std::string top = root + "/sys/fs/cgroup";
  std::uint64_t least = no_limit;
  for (std::string line; std::getline(groups, line);) {
    const std::string group = line.substr(std::min(line.find('/'), line.size()));
    if (line.starts_with("0::")) least = std::min(least, least_limit(top, group, "memory.max"));
    if (line.find(":memory:") != std::string::npos) {
      least = std::min(least, least_limit(top + "/memory", group, "memory.limit_in_bytes"));
    }
  }
  return least;
}

// In values. docs/limits.md has the table.
std::uint64_t least_memory(const RunPlan& plan, std::uint64_t parameters) {
  // The anchors, and the next one of a fragment.
  if (plan.mode == TrainingMode::automatic) return plan.elements + parameters / plan.fragments;
  const bool averages_state = plan.mode == TrainingMode::moshpit_sgd;
  const std::uint64_t averaged = averages_state ? plan.elements : parameters;
  const std::uint64_t kept = averages_state && plan.fragments == 1 ? parameters : plan.elements;
  const std::uint64_t residual = plan.codec == Codec::fp32 ? 0 : averaged / 2;
  return kept + residual + (parameters + averaged) / plan.fragments;
}

}  // namespace

std::uint64_t machine_memory(const std::string& root) {
  const std::uint64_t memory = bytes_in_meminfo(root, "MemTotal:");
  return std::min(memory, limit_of_control_group(root)) + bytes_in_meminfo(root, "SwapTotal:");
}

std::uint64_t least_memory_bytes(const RunPlan& plan, std::uint64_t parameters) {
  return sizeof(float) * least_memory(plan, parameters);
}

std::optional<Error> check_memory(const RunPlan& plan, std::uint64_t parameters,
                                  std::uint64_t memory) {
  constexpr double gigabyte = 1e9;
  const std::uint64_t needed = least_memory_bytes(plan, parameters);
  if (memory == 0 || needed <= memory) return std::nullopt;
  return Error(ErrorCode::incompatible,
               fmt::format("Training {} parameters in this run needs at least {:.1f} GB of main "
                           "memory, but this machine has {:.1f} GB: use a larger machine or memory "
                           "limit, or train fewer parameters, for example with LoRA.",
                           parameters, static_cast<double>(needed) / gigabyte,
                           static_cast<double>(memory) / gigabyte));
}

}  // namespace moshpit
