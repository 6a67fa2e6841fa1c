// WaitWatch: notices that a peer spends much of its time waiting for averaging steps, and works out
// the period or the codec that would end that. Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "moshpit/report.hpp"
#include "moshpit/run_plan.hpp"
#include "moshpit/time.hpp"

namespace moshpit {

class WaitWatch {
 public:
  // An averaging step has been applied, for which training stood still for `waited`. Returns the
  // advice, once in the life of this object.
  std::optional<std::string> note(const RunPlan& plan, const StepReport& report, Duration waited,
                                  Time now);

 private:
  // Sums over consecutive averaging steps.
  struct Window {
    Duration elapsed{0};
    Duration waited{0};
    Duration averaging{0};
    Duration sending{0};  // the part of the averaging that a smaller codec shortens
    std::uint64_t steps = 0;
    std::uint64_t slow_steps = 0;
  };

  static std::string advice(const RunPlan& plan, const Window& window);

  Window window_;
  std::optional<Time> latest_;
  bool has_advised_ = false;
};

}  // namespace moshpit
