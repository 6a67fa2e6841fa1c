// The goodput of simulated peers of four speeds in auto mode, each preempted once an hour.
//   measure_preemption SEED PEERS SECONDS
// Goodput is the local steps that were made and kept, over those that the machines could have made.
// A preempted peer is replaced at once by a process without a checkpoint.
#include <array>
#include <fmt/format.h>
#include <numeric>
#include <string>

#include "sim/training/auto_fleet.hpp"

namespace moshpit::sim {
namespace {

constexpr std::array speeds{1.0, 0.5, 0.25, 0.125};

double steps_kept(const Trainee& peer, bool dies) {
  if (!peer.trains()) return 0;
  const AutoTraining& training = peer.auto_training();
  const std::uint64_t steps = dies ? training.local_steps_given() : training.local_steps();
  return static_cast<double>(steps) - training.mishaps().batches_lost;
}

void measure(std::uint64_t seed, std::size_t peers, Duration length) {
  FleetOptions options{.speeds = {}, .steps = 1U << 30U, .seed = seed, .network = slow_links()};
  options.largest_group = 64;
  for (std::size_t i = 0; i < peers; ++i) options.speeds.push_back(speeds.at(i % speeds.size()));
  const double rate = std::accumulate(options.speeds.begin(), options.speeds.end(), 0.0) /
                      seconds(FleetOptions::local_step);
  const Duration between = from_seconds(3600 / static_cast<double>(peers));
  AutoFleet fleet(options);
  double of_the_dead = 0;
  for (Duration now = between; now <= length; now += between) {
    fleet.run_for(between / 2);
    const std::size_t victim = fleet.world().random().below(peers);
    of_the_dead += steps_kept(fleet.peer(victim), true);
    fleet.replace(victim);
    fleet.run_for(between / 2);
    double kept = of_the_dead;
    for (std::size_t i = 0; i < peers; ++i) kept += steps_kept(fleet.peer(i), false);
    const Averager& witness = fleet.peer((victim + 1) % peers).participant().averager();
    fmt::print("{:4.0f} s: goodput {:.3f}, {} averaging steps on grid {}\n", seconds(now),
               kept / (rate * seconds(now)), witness.newest_step(), witness.grid().text());
  }
}

}  // namespace
}  // namespace moshpit::sim

int main(int argc, char** argv) {
  if (argc != 4 || std::stoull(argv[2]) < 2) {
    fmt::print(stderr, "Usage: measure_preemption SEED PEERS SECONDS, with at least 2 peers\n");
    return 2;
  }
  moshpit::sim::measure(std::stoull(argv[1]), std::stoull(argv[2]),
                        moshpit::from_seconds(std::stod(argv[3])));
}
