#include "train/model_check.hpp"

#include <algorithm>
#include <fmt/format.h>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "base/codec_traits.hpp"
#include "base/fragments.hpp"
#include "train/memory_check.hpp"

namespace moshpit {
namespace {

// Of the line that contains this offset.
std::string quoted_line(std::string_view text, std::size_t offset) {
  const std::size_t begin = text.substr(0, offset).rfind('\n') + 1;  // npos + 1 is 0
  const std::string_view line = text.substr(begin, text.find('\n', begin) - begin);
  return line.empty() ? "nothing" : fmt::format("'{}'", line);
}

std::optional<Error> check_layout(const RunPlan& plan, const TrainedModel& model) {
  if (plan.layout.empty() || model.layout.empty()) return std::nullopt;
  const std::string theirs = plan.layout + '\n';
  const std::string ours = model.layout + '\n';
  if (theirs == ours) return std::nullopt;
  const auto same =
      static_cast<std::size_t>(std::ranges::mismatch(theirs, ours).in1 - theirs.begin());
  return Error(ErrorCode::incompatible,
               fmt::format("This model has {} where the run's has {}: use the same model and "
                           "optimizer as the run's first peer.",
                           quoted_line(ours, same), quoted_line(theirs, same)));
}

Codec codec_of_state(const RunPlan& plan) {
  return plan.mode == TrainingMode::moshpit_sgd ? plan.codec : plan.state_codec;
}

std::optional<Error> check_attachments(const RunPlan& plan, const TrainedModel& model) {
  if (model.attachments.size() == plan.attachments) return std::nullopt;
  return Error(ErrorCode::incompatible,
               fmt::format("This model has {} values that are not averaged (attachments), but the "
                           "run's has {}: use the same model as the run's first peer.",
                           model.attachments.size(), plan.attachments));
}

std::optional<Error> check_axes(const RunPlan& /*plan*/, const TrainedModel& model) {
  if (!model.second_moments) return std::nullopt;
  const auto lies_in = [](std::span<const float> all, std::size_t first, std::size_t count) {
    return first <= all.size() && count <= all.size() - first;
  };
  for (const SecondMoments::Axis& axis : model.second_moments->axes) {
    const bool is_even = axis.means > 0 && axis.elements % axis.means == 0 &&
                         (axis.row_length == 1 || axis.row_length == axis.elements / axis.means);
    if (is_even && lies_in(model.parameters, axis.first, axis.elements) &&
        lies_in(model.second_moments->summary, axis.first_mean, axis.means)) {
      continue;
    }
    return Error(ErrorCode::invalid_argument,
                 "The axis of the second moments for the tensor at " + std::to_string(axis.first) +
                     " does not fit: it must lie within the parameters and the summary, and have "
                     "one mean for each row or column.");
  }
  return std::nullopt;
}

std::optional<Error> check_model(const RunPlan& plan, const TrainedModel& model) {
  if (!model.optimizer_step) {
    return Error(ErrorCode::invalid_argument,
                 "The model has no optimizer: set TrainedModel::optimizer_step.");
  }
  if (model.gradients.size() != model.parameters.size()) {
    return Error(ErrorCode::invalid_argument,
                 "This model has " + std::to_string(model.parameters.size()) + " parameters and " +
                     std::to_string(model.gradients.size()) +
                     " gradients: the two counts must be equal.");
  }
  const bool nothing_but_states = plan.mode == TrainingMode::moshpit_sgd;
  const Codec codec = codec_of_state(plan);
  if (is_for_changes_only(codec)) {
    return Error(ErrorCode::incompatible,
                 std::string(name_of(codec)) +
                     " is too coarse for the parameters, which moshpit-sgd mode averages: start "
                     "the run in outer or collective mode, or with the codec bf16.");
  }
  const bool keeps_range = codec == Codec::fp32 || codec == Codec::bf16;
  const bool travels = !has_anchor(plan.mode) && !model.optimizer_state.empty();
  if (model.divides_by_state && travels && !keeps_range) {
    return Error(ErrorCode::incompatible,
                 "The optimizer's second moments (as in Adam) underflow to zero in " +
                     std::string(name_of(codec)) + ": start the run with the codec fp32 or bf16.");
  }
  // A weight would get the mean of its first moment while its second one is still its own.
  if (model.divides_by_state && travels && plan.fragments > 1) {
    return Error(ErrorCode::incompatible,
                 "Fragments would average the optimizer's two moments (as in Adam) at different "
                 "times: use outer mode, or keep the optimizer state local (in Python: pass "
                 "`fragments` to plan_for()).");
  }
  if (plan.mode == TrainingMode::collective && !model.own_memory.empty()) {
    return Error(ErrorCode::incompatible,
                 "In collective mode all peers make the same optimizer step, so the optimizer "
                 "state cannot stay local: average it too, or choose another mode.");
  }
  if (codec == Codec::int8 && !model.statistics.empty() && !model.guards_statistics) {
    return Error(ErrorCode::incompatible,
                 "int8 rounds small running variances in the model's buffers (BatchNorm) to zero: "
                 "start the run with another codec for the state.");
  }
  const std::uint64_t length = plan_for(model, plan.mode).elements;
  if (length != plan.elements) {
    return Error(ErrorCode::incompatible,
                 "This model's state has " + std::to_string(length) +
                     " values, but the run's has " + std::to_string(plan.elements) +
                     ": use the same model and optimizer as the run's first peer.");
  }
  if (plan.frozen != 0 && plan.frozen != model.frozen) {
    return Error(
        ErrorCode::incompatible,
        "The frozen weights or the optimizer differ from the run's: load the same pretrained "
        "weights in the same precision, freeze the same layers and use the same optimizer. To "
        "allow differences, start the run with a plan whose `frozen` is 0.");
  }
  if (nothing_but_states || plan.changes == model.parameters.size()) return std::nullopt;
  return Error(ErrorCode::incompatible,
               "This model has " + std::to_string(model.parameters.size()) +
                   " parameters, but the run averages updates of length " +
                   std::to_string(plan.changes) +
                   ": start the run with the plan that plan_for() returns for this model.");
}

}  // namespace

Result<TrainedModel> fit_to_plan(const RunPlan& plan, TrainedModel model) {
  if (model.arranged_as && model.layout != plan.layout) {
    Result<TrainedModel> arranged = model.arranged_as(plan.layout);
    if (!arranged) return arranged;
    // The caller may have wrapped the callbacks or set own_memory, so those stay.
    model.parameters = arranged->parameters;
    model.gradients = arranged->gradients;
    model.statistics = arranged->statistics;
    model.optimizer_state = arranged->optimizer_state;
    model.attachments = arranged->attachments;
    model.layout = arranged->layout;
    model.frozen = arranged->frozen;
  }
  if (model.fit_to_codec) model.guards_statistics |= model.fit_to_codec(codec_of_state(plan));
  if (plan.attachments == 0) model.attachments = {};
  for (const auto check : {check_layout, check_model, check_axes, check_attachments}) {
    if (auto problem = check(plan, model)) return *std::move(problem);
  }
  if (auto problem = check_memory(plan, model.parameters.size(), machine_memory()))
    return *std::move(problem);
  return model;
}

}  // namespace moshpit
