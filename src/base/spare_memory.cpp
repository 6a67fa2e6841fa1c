#include "base/spare_memory.hpp"

#include <map>
#include <utility>
#include <vector>

namespace moshpit {
namespace {

// What is smaller costs the system nothing.
constexpr std::size_t smallest = 16 * 1024;
// Frames of about one size have memory of one size: any of them serves for any other.
constexpr std::size_t granularity = 4 * 1024;
constexpr std::size_t most_bytes = 16u << 20;

// Whoever lives longer than its thread may still let go of a frame.
thread_local bool gone = false;

struct Spare {
  Spare() = default;
  Spare(const Spare&) = delete;
  Spare& operator=(const Spare&) = delete;
  ~Spare() { gone = true; }

  std::map<std::size_t, std::vector<Bytes>> frames;  // by capacity
  std::size_t bytes = 0;
};

Spare& spare() {
  static thread_local Spare spare;
  return spare;
}

Bytes fresh_memory(std::size_t capacity) {
  Bytes memory;
  memory.reserve(capacity);
  return memory;
}

}  // namespace

Bytes take_memory(std::size_t bytes) {
  if (gone || bytes < smallest) return fresh_memory(bytes);
  const std::size_t capacity = (bytes + granularity - 1) / granularity * granularity;
  auto& [frames, all] = spare();
  const auto fitting = frames.find(capacity);
  if (fitting == frames.end() || fitting->second.empty()) return fresh_memory(capacity);
  Bytes memory = std::move(fitting->second.back());
  fitting->second.pop_back();
  all -= capacity;
  return memory;
}

void give_memory(Bytes frame) {
  const std::size_t capacity = frame.capacity();
  if (gone || capacity < smallest || capacity % granularity != 0) return;
  auto& [frames, all] = spare();
  if (all + capacity > most_bytes) return;
  all += capacity;
  frames[capacity].push_back(std::move(frame));
}

}  // namespace moshpit
