#include "train/wait_watch.hpp"

#include <algorithm>
#include <chrono>
#include <cmath>
#include <fmt/format.h>
#include <utility>

#include "base/codec_traits.hpp"

namespace moshpit {
namespace {

// Waiting is worth a warning from one part of the time in this many.
constexpr int notable_share = 5;
// The advice aims at a tenth of the time, so that the warning does not come back.
constexpr double computing_per_waiting = 9;
// A shorter run needs no advice, and one failure or late peer must not decide.
constexpr Duration shortest_window = std::chrono::seconds(60);
constexpr std::uint64_t fewest_periods = 3;

}  // namespace

std::optional<std::string> WaitWatch::note(const RunPlan& plan, const StepReport& report,
                                           Duration waited, Time now) {
  const std::optional<Time> before = std::exchange(latest_, now);
  if (has_advised_ || !before) return std::nullopt;
  window_.elapsed += now - *before;
  window_.waited += waited;
  window_.averaging += std::max(report.duration, waited);
  for (const RoundReport& round : report.rounds) window_.sending += round.reducing;
  ++window_.steps;
  if (notable_share * waited > now - *before) ++window_.slow_steps;
  if (window_.elapsed < shortest_window || window_.steps < fewest_periods * plan.fragments) {
    return std::nullopt;
  }
  const Window window = std::exchange(window_, {});
  has_advised_ =
      notable_share * window.waited > window.elapsed && 2 * window.slow_steps > window.steps;
  return has_advised_ ? std::optional(advice(plan, window)) : std::nullopt;
}

// A longer period would end the waiting too, but can train worse than one machine. A collective
// run may need its exact large batch, so it is also told what would help within its mode.
std::string WaitWatch::advice(const RunPlan& plan, const Window& window) {
  const double waited = seconds(window.waited);
  const std::string advice = fmt::format(
      "This peer spends {:.0f} % of its time waiting for averaging steps. Start the run in auto "
      "mode, which averages in the background as often as the links allow.",
      100 * waited / seconds(window.elapsed));
  if (plan.mode != TrainingMode::collective) return advice;
  const double computing = seconds(std::max(window.elapsed - window.waited, Duration{1}));
  const double acceptable = computing / computing_per_waiting;
  const double averaging = seconds(window.averaging);
  const double factor = averaging / (averaging - waited + acceptable);
  const double saved =
      seconds(window.sending) * (1 - bits_per_value(Codec::int4) / bits_per_value(plan.codec));
  return fmt::format(
      "{} In collective mode, {}a target batch of {:.0f} samples (now {:.0f}) would cut the "
      "waiting to a tenth.",
      advice, waited - saved <= acceptable ? "the codec int4 or " : "",
      std::ceil(factor * plan.target_batch), plan.target_batch);
}

}  // namespace moshpit
