#include "train/wait_watch.hpp"

#include <algorithm>
#include <chrono>
#include <cmath>
#include <fmt/format.h>
#include <utility>

#include "moshpit/codec.hpp"

namespace moshpit {
namespace {

// Waiting is worth a warning from one part of the time in this many.
constexpr int notable_share = 5;
// The advice aims at a tenth of the time, so that the warning does not come back.
constexpr double computing_per_waiting = 9;
// A shorter run needs no advice, and one failure or late peer must not decide.
constexpr Duration shortest_window = std::chrono::seconds(60);
constexpr std::uint64_t fewest_periods = 3;

double bits_per_value(Codec codec) {
  constexpr double of_int8 = 8.0625;
  constexpr double of_int4 = 4.25;
  if (codec == Codec::int4) return of_int4;
  if (codec == Codec::int8) return of_int8;
  return codec == Codec::fp32 ? 32 : 16;
}

std::string longer_period(const RunPlan& plan, double factor) {
  if (plan.mode == TrainingMode::collective) {
    return fmt::format("a target batch of {:.0f} samples (now {:.0f})",
                       std::ceil(factor * plan.target_batch), plan.target_batch);
  }
  if (plan.period_time > Duration{0}) {
    const double period = seconds(plan.period_time);
    return fmt::format("a period time of {:.0f} s (now {:g})", std::ceil(factor * period), period);
  }
  const std::string period = fmt::format("a period of {:.0f} local steps (now {})",
                                         std::ceil(factor * plan.period), plan.period);
  if (plan.overlap == 0) return period;
  return fmt::format("{} and an overlap of {:.0f}", period, std::ceil(factor * plan.overlap));
}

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

// An averaging step takes as long whatever the period is. The part of it that overlaps with
// training grows with the period, and so does the waiting that is acceptable.
std::string WaitWatch::advice(const RunPlan& plan, const Window& window) {
  const double waited = seconds(window.waited);
  const double computing = seconds(std::max(window.elapsed - window.waited, Duration{1}));
  const double acceptable = computing / computing_per_waiting;
  const double averaging = seconds(window.averaging);
  std::string remedy = longer_period(plan, averaging / (averaging - waited + acceptable));
  const Codec smallest = plan.mode == TrainingMode::moshpit_sgd ? Codec::bf16 : Codec::int4;
  const double saved =
      seconds(window.sending) * (1 - bits_per_value(smallest) / bits_per_value(plan.codec));
  if (waited - saved <= acceptable) {
    remedy = fmt::format("the codec {}, or with {}", name_of(smallest), remedy);
  } else if (saved > 0) {
    remedy += fmt::format(". With the codec {}, less would do", name_of(smallest));
  }
  return fmt::format(
      "This peer spends {:.0f} % of its time waiting for averaging steps. To cut that to a tenth, "
      "start the run with {}.",
      100 * waited / seconds(window.elapsed), remedy);
}

}  // namespace moshpit
