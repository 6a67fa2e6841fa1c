#include "lab/experiment/training/ring.hpp"

#include <algorithm>

namespace moshpit {
namespace {

// A part of the vector on its way round.
struct Part {
  std::vector<Time> ready;  // when each device can send its next piece
  Time all_ready = std::ranges::max(ready);
  std::size_t phase = 0;
};

class Ring {
 public:
  Ring(const Cluster& cluster, Wires& wires, const std::vector<std::vector<Time>>& ready)
      : wires_(wires), devices_(ready.front().size()), free_(devices_) {
    for (const auto& part : ready) parts_.push_back({part});
    const auto pieces = static_cast<double>(devices_ * parts_.size());
    takes_ = from_seconds(cluster.vector_bytes / pieces / cluster.bytes_per_second);
  }

  Time run() {
    while (Part* part = next()) advance(*part);
    Time end{};
    for (const Part& part : parts_) end = std::max(end, part.all_ready);
    return end;
  }

 private:
  // The one that all can go on with first.
  Part* next() {
    Part* first = nullptr;
    for (Part& part : parts_) {
      if (part.phase == 2 * (devices_ - 1)) continue;
      if (!first || part.all_ready < first->all_ready) first = &part;
    }
    return first;
  }

  void advance(Part& part) {
    std::vector<Time> after(devices_);
    for (std::size_t i = 0; i < devices_; ++i) {
      const Time comes = part.ready[(i + devices_ - 1) % devices_] + wires_.draw_latency();
      after[i] = std::max({part.ready[i], comes, free_[i]}) + takes_;
    }
    free_ = after;
    part.ready = std::move(after);
    part.all_ready = std::ranges::max(part.ready);
    ++part.phase;
  }

  Wires& wires_;
  std::size_t devices_;
  std::vector<Time> free_;  // each device's line
  std::vector<Part> parts_;
  Duration takes_{};
};

}  // namespace

Time ring_all_reduce(const Cluster& cluster, Wires& wires, std::vector<std::vector<Time>> ready) {
  while (true) {
    const bool failed = wires.draw_failure();
    const Time end = Ring(cluster, wires, ready).run();
    if (!failed) return end;
    for (auto& part : ready) std::ranges::fill(part, end);
  }
}

}  // namespace moshpit
