#include "lab/experiment/training/pair_gossip_sgd.hpp"

#include <algorithm>
#include <utility>

namespace moshpit {
namespace {

bool is_active(std::size_t device) { return device % 2 == 0; }

// Answers the change.
std::vector<float> half_difference(const std::vector<float>& to, const std::vector<float>& from) {
  std::vector<float> change(from.size());
  for (std::size_t k = 0; k < change.size(); ++k) change[k] = (to[k] - from[k]) / 2;
  return change;
}

void add(const std::vector<float>& change, float sign, std::vector<float>& values) {
  for (std::size_t k = 0; k < values.size(); ++k) values[k] += sign * change[k];
}

}  // namespace

void PairGossipSgd::run() {
  for (std::size_t i = 0; i < devices_.size(); ++i) begin(i);
  world_.timeline().run();
}

std::size_t PairGossipSgd::draw_passive() {
  return 2 * static_cast<std::size_t>(world_.random().below(devices_.size() / 2)) + 1;
}

void PairGossipSgd::begin(std::size_t device) {
  DeviceState& own = devices_[device];
  own.computing = true;
  compute(device, 0);
  own.averaging = is_active(device) && (own.steps + 1) % world_.plan().period == 0;
  if (!own.averaging) return;
  const std::size_t passive = draw_passive();
  // Both take part in the round, and it begins when the later one is there.
  const Duration delay =
      std::max(world_.wires().draw_round_delay(), world_.wires().draw_round_delay());
  world_.timeline().after(delay, [this, device, passive] {
    devices_[passive].in_line.push_back(device);
    serve_next(passive);
  });
}

void PairGossipSgd::compute(std::size_t device, std::size_t part) {
  if (part == parts_of_a_batch) return computed(device);
  world_.add_part(device, part);
  const Duration takes = world_.step_time(device) / int{parts_of_a_batch};
  world_.timeline().after(takes, [this, device, part] { compute(device, part + 1); });
}

void PairGossipSgd::computed(std::size_t device) {
  DeviceState& own = devices_[device];
  own.computing = false;
  world_.descend(device, world_.slope(device));
  ++own.steps;
  world_.count(1, world_.timeline().now());
  go_on(device);
}

void PairGossipSgd::go_on(std::size_t device) {
  const DeviceState& own = devices_[device];
  if (!own.computing && !own.averaging && !world_.over()) begin(device);
}

void PairGossipSgd::serve_next(std::size_t passive) {
  DeviceState& own = devices_[passive];
  if (own.serving || own.in_line.empty()) return;
  own.serving = true;
  const std::size_t active = own.in_line.front();
  own.in_line.pop_front();
  // Both send what they have now, each on two wires of its own.
  auto change = half_difference(world_.wires().as_sent(world_.parameters(active)),
                                world_.wires().as_sent(world_.parameters(passive)));
  world_.wires().send(active, passive, [this, active, passive, change = std::move(change)] {
    exchange(active, passive, change);
  });
}

// The active one's values have come, and the passive one's come a little later.
void PairGossipSgd::exchange(std::size_t active, std::size_t passive,
                             const std::vector<float>& change) {
  add(change, 1, world_.parameters(passive));
  world_.averaged(passive, exchanges_to_mean(devices_.size(), 1));
  devices_[passive].serving = false;
  serve_next(passive);
  world_.timeline().after(world_.wires().draw_latency(), [this, active, change] {
    add(change, -1, world_.parameters(active));
    world_.averaged(active, exchanges_to_mean(devices_.size(), 1));
    devices_[active].averaging = false;
    go_on(active);
  });
}

}  // namespace moshpit
