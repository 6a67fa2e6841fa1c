#include "train/memory_check.hpp"

#include <fmt/format.h>
#include <fstream>
#include <sstream>
#include <string>

namespace moshpit {

std::uint64_t machine_memory() {
  std::ifstream table("/proc/meminfo");
  std::uint64_t bytes = 0;
  for (std::string line; std::getline(table, line);) {
    std::string name;
    std::uint64_t kibibytes = 0;
    std::istringstream(line) >> name >> kibibytes;
    if (name == "MemTotal:" || name == "SwapTotal:") bytes += 1024 * kibibytes;
  }
  return bytes;
}

// The model's parameters, the state that late peers get, and the vector of one step.
std::optional<Error> check_memory(const RunPlan& plan, std::uint64_t parameters,
                                  std::uint64_t memory) {
  constexpr double gigabyte = 1e9;
  const std::uint64_t needed =
      sizeof(float) * (parameters + plan.elements + parameters / plan.fragments);
  if (memory == 0 || needed <= memory) return std::nullopt;
  return Error(ErrorCode::incompatible,
               fmt::format("Training {} parameters in this run needs at least {:.1f} GB of main "
                           "memory, but this machine has {:.1f} GB: use a larger machine, or train "
                           "fewer parameters, for example with LoRA.",
                           parameters, static_cast<double>(needed) / gigabyte,
                           static_cast<double>(memory) / gigabyte));
}

}  // namespace moshpit
