// Runs that know nothing of each other, side by side on all cores. Each has a place of its own in
// the result, so that threads change nothing but the time it takes.
#pragma once

#include <algorithm>
#include <atomic>
#include <cstddef>
#include <optional>
#include <thread>
#include <vector>

#include "app/system/interrupt.hpp"

namespace moshpit {

// `run` takes a number below `runs` and returns an Outcome; any thread may call it. Nothing if
// interrupted.
template <class Outcome, class Run>
std::optional<std::vector<Outcome>> side_by_side(std::size_t runs, std::size_t threads,
                                                 const Interrupt& interrupt, const Run& run) {
  std::vector<Outcome> outcomes(runs);
  std::atomic<std::size_t> next{0};
  const auto run_some = [&] {
    for (std::size_t i = next++; i < runs && !interrupt.requested(); i = next++) {
      outcomes[i] = run(i);
    }
  };
  {
    std::vector<std::jthread> others;
    while (others.size() + 1 < std::min(threads, runs)) others.emplace_back(run_some);
    run_some();
  }
  if (interrupt.requested()) return std::nullopt;
  return outcomes;
}

}  // namespace moshpit
