#include "lab/experiment/training/all_reduce_sgd.hpp"

#include <algorithm>
#include <vector>

#include "lab/experiment/training/ring.hpp"

namespace moshpit {

void AllReduceSgd::run() {
  begin_step();
  world_.timeline().run();
}

void AllReduceSgd::begin_step() {
  if (world_.over()) return;
  std::vector<std::vector<Time>> ready(ring_parts);
  for (std::size_t i = 0; i < world_.size(); ++i) {
    const Time joins = computed(i, 0) + world_.wires().draw_round_delay();
    for (std::size_t part = 0; part < ring_parts; ++part) {
      ready[part].push_back(std::max(joins, computed(i, part)));
    }
  }
  const Time over = ring_all_reduce(world_.cluster(), world_.wires(), std::move(ready));
  world_.timeline().at(over, [this] {
    world_.step_together();
    world_.count(world_.size(), world_.timeline().now());
    begin_step();
  });
}

// In the step that begins now.
Time AllReduceSgd::computed(std::size_t device, std::size_t part) const {
  const Duration step =
      options_.balanced ? world_.cluster().balanced_step_time() : world_.step_time(device);
  const double share = options_.overlapped ? computed_after(part + 1) : 1;
  return world_.timeline().now() + from_seconds(share * seconds(step));
}

}  // namespace moshpit
