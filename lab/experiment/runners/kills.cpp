#include "lab/experiment/runners/kills.hpp"

#include <array>
#include <cmath>
#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "lab/simulate/progress_bar.hpp"
#include "lab/simulate/side_by_side.hpp"
#include "models/data/digits.hpp"
#include "models/data/read.hpp"

namespace moshpit {
namespace {

// Side by side. Nothing if it is interrupted.
std::optional<std::vector<SurvivalOutcome>> calm_and_hunted(const SurvivalPlan& plan,
                                                            const Dataset& data,
                                                            const Interrupt& interrupt) {
  constexpr std::uint64_t percents_of_one = 100;
  std::array plans{plan, plan};
  plans.front().kills = 0;
  ProgressBar bar("both runs", percents_of_one * plans.size());
  return side_by_side<SurvivalOutcome>(plans.size(), plans.size(), interrupt, [&](std::size_t i) {
    std::uint64_t shown = 0;
    return run_survival(plans[i], data, [&](double share) {
      for (; shown < static_cast<std::uint64_t>(share * percents_of_one); ++shown) bar.advance();
      return !interrupt.requested();
    });
  });
}

}  // namespace

int run_kills_experiment(const KillsExperiment& options, const Output& output,
                         const Interrupt& interrupt) {
  const auto data =
      options.data.empty() ? Result<Dataset>(draw_digits()) : read_dataset(options.data);
  if (!data) return output.fail(data.error());
  if (options.plan.peers > data->train.size()) {
    return output.fail(Error(
        ErrorCode::invalid_argument,
        "There are more peers than training examples. Lower --peers or use a larger dataset."));
  }
  output.say(fmt::format("{} peers, without failures and with {} kills:", options.plan.peers,
                         options.plan.kills));
  const auto both = calm_and_hunted(options.plan, *data, interrupt);
  if (!both) return Interrupt::exit_code;
  const SurvivalOutcome& without = both->front();
  const SurvivalOutcome& with = both->back();
  output.say(
      fmt::format("  without failures: test loss {:.4f} over the last 5 % of {} samples ({:.4f} a "
                  "quarter of the run earlier)",
                  without.last_loss, without.samples, without.earlier_loss));
  const double ratio = with.last_loss / without.last_loss;
  output.event({{"event", "report"},
                {"peers", options.plan.peers},
                {"kills", with.kills},
                {"samples", with.samples},
                {"loss_without", without.last_loss},
                {"earlier_loss_without", without.earlier_loss},
                {"loss_with", with.last_loss},
                {"ratio", ratio},
                {"averaging_steps_without", without.averaging_steps},
                {"averaging_steps_with", with.averaging_steps},
                {"virtual_seconds_without", without.virtual_seconds},
                {"virtual_seconds_with", with.virtual_seconds}});
  if (std::isnan(with.last_loss)) {
    return output.fail(Error(
        ErrorCode::unreachable,
        "Every peer that had the training state was killed. Raise --peers or lower --kills."));
  }
  output.say(
      fmt::format("  with failures: test loss {:.4f} after the same number of samples and {} kills "
                  "({:+.2f} %)\n"
                  "  {:.0f} simulated seconds instead of {:.0f}, {} averaging steps instead of {}",
                  with.last_loss, with.kills, 100 * (ratio - 1), with.virtual_seconds,
                  without.virtual_seconds, with.averaging_steps, without.averaging_steps));
  return 0;
}

}  // namespace moshpit
