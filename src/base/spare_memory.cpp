#include "base/spare_memory.hpp"

#include <algorithm>
#include <deque>
#include <utility>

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

  std::deque<Bytes> frames;  // the latest first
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
  const auto fitting = std::ranges::find(frames, capacity, &Bytes::capacity);
  if (fitting == frames.end()) return fresh_memory(capacity);
  Bytes memory = std::move(*fitting);
  frames.erase(fitting);
  all -= capacity;
  return memory;
}

void give_memory(Bytes frame) {
  const std::size_t capacity = frame.capacity();
  if (gone || capacity < smallest || capacity % granularity != 0) return;
  auto& [frames, all] = spare();
  if (capacity > most_bytes) return;
  all += capacity;
  frames.push_front(std::move(frame));
  // Otherwise the frames of one download would keep out all others for the rest of a run.
  for (; all > most_bytes; frames.pop_back()) all -= frames.back().capacity();
}

}  // namespace moshpit
