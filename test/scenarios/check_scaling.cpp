// Trains in auto mode on 4, 16 and 64 simulated peers, or on three other numbers of at least 4. The
// exit code is 1 unless each larger fleet reaches the final loss of the smallest one sooner; the
// third may be level with the second.
//   check_scaling SEED STEPS [PEERS PEERS PEERS] [--slow-links] [--wide]
// With --wide, the model has a chunk for each of 64 peers.
// The loss is that of the weights that four of the peers train with, not of a mean of all peers. It
// swings by a third from second to second, so each figure is the mean of the last five seconds.
#include <algorithm>
#include <deque>
#include <fmt/format.h>
#include <numeric>
#include <string>
#include <vector>

#include "sim/training/auto_fleet.hpp"

namespace moshpit::sim {
namespace {

constexpr std::uint64_t steps_between_losses = 5;
constexpr std::size_t losses_averaged = 5;

// They end with the first one that reaches the target.
std::vector<double> losses_of(FleetOptions options, std::size_t peers, double target) {
  options.speeds.assign(peers, 1);
  const std::uint64_t points = options.steps / steps_between_losses;
  options.steps *= 2;  // so that no closing step is measured
  AutoFleet fleet(options);
  std::vector<double> losses;
  std::deque<double> recent;
  while (losses.size() < points && (losses.empty() || losses.back() > target)) {
    double& loss = recent.emplace_back();
    fleet.run_for(steps_between_losses * FleetOptions::local_step);
    for (std::size_t peer = 0; peer < 4; ++peer) loss += fleet.model(peer).validation_loss() / 4;
    if (recent.size() > losses_averaged) recent.pop_front();
    losses.push_back(std::accumulate(recent.begin(), recent.end(), 0.0) /
                     static_cast<double>(recent.size()));
  }
  fmt::print("{:2} peers on grid {}: loss {:.4f} after {} averaging steps. {}\n", peers,
             fleet.peer(0).participant().averager().grid().text(), losses.back(),
             fleet.peer(0).shared().steps_begun(),
             fleet.peer(0).auto_training().cadence().value_or(Cadence()).sentence());
  return losses;
}

// A period takes as many bytes as before.
void widen(FleetOptions& options) {
  options.largest_group = 64;
  options.network.bulk_weight =
      std::max<decltype(options.network.bulk_weight)>(1, options.network.bulk_weight / 4);
  options.model = [&options](Random data) {
    return std::make_unique<StudentModel>(options.seed, data, 4 * 512);
  };
}

int check(const FleetOptions& options, const std::vector<std::size_t>& fleets) {
  double target = 0;
  std::vector<double> times;
  for (const std::size_t peers : fleets) {
    const std::vector<double> losses = losses_of(options, peers, target);
    if (times.empty()) target = losses.back();
    const auto reached = std::ranges::find_if(losses, [&](double loss) { return loss <= target; });
    const auto points = static_cast<double>(reached - losses.begin() + 1);
    times.push_back(points * steps_between_losses * seconds(FleetOptions::local_step));
    fmt::print("   reached {:.4f} {}\n", target,
               reached == losses.end() ? "never" : fmt::format("after {:.0f} s", times.back()));
  }
  return times[1] < times[0] && times[2] <= times[1] ? 0 : 1;
}

}  // namespace
}  // namespace moshpit::sim

int main(int argc, char** argv) {
  std::vector<std::string> words(argv + 1, argv + argc);
  moshpit::sim::FleetOptions options;
  if (std::erase(words, "--slow-links") > 0) options.network = moshpit::sim::slow_links();
  if (std::erase(words, "--wide") > 0) moshpit::sim::widen(options);
  std::vector<std::size_t> fleets{4, 16, 64};
  for (std::size_t i = 0; words.size() == 5 && i < 3; ++i) fleets[i] = std::stoull(words[2 + i]);
  if ((words.size() != 2 && words.size() != 5) || std::ranges::min(fleets) < 4) {
    fmt::print(stderr,
               "Usage: check_scaling SEED STEPS [PEERS PEERS PEERS] [--slow-links] [--wide]\n");
    return 2;
  }
  options.seed = std::stoull(words[0]);
  options.steps =
      std::max<std::uint64_t>(moshpit::sim::steps_between_losses, std::stoull(words[1]));
  return moshpit::sim::check(options, fleets);
}
