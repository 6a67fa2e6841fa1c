#include "wire/plan_check.hpp"

#include <algorithm>
#include <cmath>
#include <string>
#include <string_view>
#include <utility>

#include "base/codec_traits.hpp"
#include "base/fragments.hpp"
#include "wire/train_messages.hpp"

namespace moshpit {
namespace {

// Of the vector of one averaging step: 34 GB. A take-over sends a bit for each chunk and member.
constexpr std::uint64_t step_elements_limit = std::uint64_t{1} << 33;

bool printable(char c) { return c >= ' ' && c <= '~'; }

Error impossible(std::string why) { return Error(ErrorCode::invalid_argument, std::move(why)); }

std::optional<Error> problem_with_words(const RunPlan& plan) {
  if (plan.model.size() > model_name_limit || !std::ranges::all_of(plan.model, printable)) {
    return impossible("The model name must be at most " + std::to_string(model_name_limit) +
                      " printable ASCII characters.");
  }
  const auto fits = [](char c) { return c == '\n' || printable(c); };
  if (plan.settings.size() > settings_limit || !std::ranges::all_of(plan.settings, fits)) {
    return impossible("The run's settings must be at most " + std::to_string(settings_limit) +
                      " printable ASCII characters or newlines.");
  }
  if (plan.layout.size() > layout_limit) {
    return impossible("The names and shapes of the model's tensors take " +
                      std::to_string(plan.layout.size()) + " bytes, but a plan holds at most " +
                      std::to_string(layout_limit) + ": set the plan's layout to an empty string.");
  }
  return std::nullopt;
}

std::optional<Error> problem_with_training(const RunPlan& plan) {
  const bool averages_changes = plan.mode != TrainingMode::moshpit_sgd;
  if (averages_changes != (plan.changes > 0) || plan.changes > plan.elements) {
    return impossible(
        "The plan's `changes` must be the number of parameters in collective and outer mode, and 0 "
        "in moshpit-sgd mode: create the plan with plan_for().");
  }
  if (plan.state_every < 2 || plan.period_time < Duration{0} || plan.rounds > rounds_limit) {
    return impossible(
        "Invalid plan: state_every must be at least 2, the period must not be negative, and an "
        "averaging step can have at most " +
        std::to_string(rounds_limit) + " rounds.");
  }
  if (is_for_changes_only(plan.state_codec)) {
    return impossible(
        std::string(name_of(plan.state_codec)) +
        " is too coarse for parameters and optimizer state: set state_codec to fp32 or bf16, "
        "and use this one as the codec.");
  }
  if (!(plan.slow_momentum >= 0 && plan.slow_momentum < 1)) {
    return impossible("The slow momentum (SlowMo) must be at least 0 and less than 1.");
  }
  if (!(plan.outlier_factor == 0 || (plan.outlier_factor > 1 && plan.outlier_factor <= 1e30))) {
    return impossible(
        "The outlier factor must be greater than 1 and at most 1e30, or 0 to turn the check off.");
  }
  const bool has_batch = plan.target_batch > 0 && std::isfinite(plan.target_batch);
  if (plan.mode == TrainingMode::collective && !has_batch) {
    return impossible("A collective run needs a target batch of more than 0 samples.");
  }
  if (plan.samples > 0 && (plan.mode == TrainingMode::collective || plan.steps == 0)) {
    return impossible(
        "Set a length in samples with with_samples(). In collective mode, set steps to the samples "
        "divided by the target batch instead.");
  }
  const bool has_outer_step = plan.outer_rate > 0 && std::isfinite(plan.outer_rate) &&
                              plan.outer_momentum >= 0 && plan.outer_momentum < 1;
  if (plan.mode == TrainingMode::outer && !has_outer_step) {
    return impossible(
        "The outer learning rate must be greater than 0, and the outer momentum at least 0 and "
        "less than 1.");
  }
  return std::nullopt;
}

std::optional<Error> problem_with_auto(const RunPlan& plan) {
  const bool is_preset = plan.period == 1 && plan.period_time == Duration{0} &&
                         plan.codec == Codec::int8 && plan.merge == MergeRule::add &&
                         plan.slow_momentum == 0 && plan.outer_rate == 1 &&
                         plan.outer_momentum == 0 && plan.overlap > 0;
  if (plan.mode != TrainingMode::automatic || is_preset) return std::nullopt;
  return impossible(
      "Auto mode chooses its period, codec and merge rule, always overlaps averaging with "
      "training, and has no outer optimizer or slow momentum: leave these settings out, or use "
      "outer or moshpit-sgd mode.");
}

std::optional<Error> problem_with_fragments(const RunPlan& plan) {
  if (plan.fragments == 1) return std::nullopt;
  if (plan.mode == TrainingMode::collective) {
    return impossible(
        "Collective mode averages whole gradients and has no fragments: use outer or moshpit-sgd "
        "mode, or leave fragments at 1.");
  }
  const bool is_outer = plan.mode == TrainingMode::outer;
  std::uint64_t most = std::min<std::uint64_t>(
      fragments_limit, has_anchor(plan.mode) ? plan.changes : plan.elements);
  if (plan.period_time == Duration{0} && plan.mode != TrainingMode::automatic) {
    most = std::min<std::uint64_t>(most, plan.period);
  }
  if (plan.fragments == 0 || plan.fragments > most) {
    return impossible("This run can have 1 to " + std::to_string(most) + " fragments, not " +
                      std::to_string(plan.fragments) +
                      ": each one needs a local step of the period and a value of the model, and "
                      "there are at most " +
                      std::to_string(fragments_limit) + ".");
  }
  if (!is_outer || plan.elements >= 2 * plan.changes) return std::nullopt;
  return impossible(
      "The state of an outer run holds the parameters and their momentum: create the plan with "
      "plan_for().");
}

}  // namespace

std::optional<Error> problem_with(const RunPlan& plan) {
  if (plan.elements == 0 || plan.period == 0) {
    return impossible(
        "A run needs a vector of at least 1 element and a period of at least 1 step.");
  }
  if (plan.elements > state_elements_limit ||
      plan.attachments > state_elements_limit - plan.elements) {
    return impossible("The state (parameters, buffers and optimizer state) can have at most " +
                      std::to_string(state_elements_limit) +
                      " values, so that late peers can download it; this one has " +
                      std::to_string(plan.elements + plan.attachments) + ".");
  }
  if (auto problem = problem_with_words(plan)) return problem;
  if (auto problem = problem_with_training(plan)) return problem;
  if (auto problem = problem_with_auto(plan)) return problem;
  if (auto problem = problem_with_fragments(plan)) return problem;
  if (const auto length = length_of(plan, Averaged::state, 0); length > step_elements_limit) {
    return impossible("One averaging step can send at most " + std::to_string(step_elements_limit) +
                      " values, but this plan needs " + std::to_string(length) +
                      ": use outer or moshpit-sgd mode with at least " +
                      std::to_string(plan.elements / step_elements_limit + 1) + " fragments.");
  }
  if (!(plan.weight_limit >= 1 && plan.weight_limit <= largest_weight_limit)) {
    return impossible("The run's weight_limit must be between 1 and 1e300.");
  }
  const bool follows = plan.largest_group > 0;
  if (follows &&
      (plan.largest_group < plan.grid.side() || plan.largest_group > following_group_limit)) {
    return impossible("The largest group of an automatic grid must be between " +
                      std::to_string(plan.grid.side()) + " (the grid's side) and " +
                      std::to_string(following_group_limit) + ".");
  }
  return std::nullopt;
}

}  // namespace moshpit
