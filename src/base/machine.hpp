// What this process may use of its machine, within the limits of its container or job. `root`
// stands before /proc and /sys. Any thread.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <string>

namespace moshpit {

// In bytes, with swap; 0 if it is unknown.
std::uint64_t machine_memory(const std::string& root = "");

// The whole cores that the process's affinity and CPU quota allow, and at least one.
std::size_t allowed_cores(const std::string& root = "");

struct Cores {
  std::size_t online = 1;  // of the machine
  std::size_t allowed = 1;
};
// How many of the allowed ones nothing runs on at this moment.
std::size_t free_cores(Cores cores, const std::string& root);
std::size_t free_cores();

// For how long the calling thread has been ready to run without a core, in all; 0 if it is unknown.
std::chrono::nanoseconds time_without_core(const std::string& root = "");

// Each link takes a descriptor. Systems begin with 1,024 and allow a process more if it asks.
void allow_many_links();

}  // namespace moshpit
