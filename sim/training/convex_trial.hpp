// ConvexTrial: a convex problem and a fleet, drawn from a seed. The fleet must end about as low as
// one machine. Half of the trials use the highest learning rate, in steps of 2, at which that
// converges.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>

namespace moshpit::sim {

struct ConvexOutcome {
  // Final losses, as shares of the first one.
  double alone = 0;
  double fleet = 0;
  std::string text;

  bool has_converged() const;
};

// Nothing if one machine converges at no learning rate. Without `peers`, it draws 2 to 6.
std::optional<ConvexOutcome> run_convex_trial(std::uint64_t seed,
                                              std::optional<std::size_t> peers = {});

}  // namespace moshpit::sim
