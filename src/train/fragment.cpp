#include "train/fragment.hpp"

#include <algorithm>
#include <functional>
#include <utility>

#include "base/norms.hpp"
#include "train/model_memory.hpp"

namespace moshpit {
namespace {

// A peer of a Moshpit SGD run knows only the length of the whole state, so that is cut first.
StateParts<Range> ranges_of(const RunPlan& plan, const TrainedModel& model, std::uint32_t index) {
  const std::uint64_t parameters = model.parameters.size();
  const std::uint64_t buffers_end = parameters + model.statistics.size();
  if (has_anchor(plan.mode)) {
    const Range own = share_of(plan, parameters, index);
    return {own, Range{index == 0 ? parameters : buffers_end, buffers_end},
            Range{buffers_end + own.begin, buffers_end + own.end}};
  }
  const auto parameters_among = [&](std::uint64_t values) {
    const auto product = __extension__ static_cast<unsigned __int128>(values) * parameters;
    return static_cast<std::uint64_t>(product / plan.elements);
  };
  const Range all = share_of(plan, plan.elements, index);
  const Range own{parameters_among(all.begin), parameters_among(all.end)};
  const Range rest{parameters + all.begin - own.begin, parameters + all.end - own.end};
  return {own, Range{std::min(rest.begin, buffers_end), std::min(rest.end, buffers_end)},
          Range{std::max(rest.begin, buffers_end), std::max(rest.end, buffers_end)}};
}

// Calls the model's fetch or store with the least that it takes and that contains the part.
template <class Float>
std::function<void(std::span<Float>)> widened(std::function<void(std::span<Float>)> copy,
                                              const TrainedModel& model) {
  const std::array<std::span<Float>, 3> wholes{
      model.statistics, model.fetches_ranges ? std::span<float>() : model.parameters,
      model.fetches_ranges ? std::span<float>() : model.optimizer_state};
  return [copy = std::move(copy), wholes](std::span<Float> part) {
    if (part.empty()) return;
    const auto whole = std::ranges::find_if(wholes, [&](std::span<Float> one) {
      return !one.empty() && std::less_equal()(&one.front(), &part.front()) &&
             std::less_equal()(&part.back(), &one.back());
    });
    copy(whole == wholes.end() ? part : *whole);
  };
}

TrainedModel view_of(const RunPlan& plan, const TrainedModel& model, std::uint32_t index,
                     const StateParts<Range>& ranges) {
  if (plan.fragments == 1) return model;
  const auto cut = [](std::span<float> values, Range range, std::uint64_t first) {
    return values.subspan(range.begin - first, range.size());
  };
  const std::span<float> optimizer_state =
      has_anchor(plan.mode)
          ? cut(model.optimizer_state, share_of(plan, model.optimizer_state.size(), index), 0)
          : cut(model.optimizer_state, ranges[2],
                model.parameters.size() + model.statistics.size());
  return {.parameters = cut(model.parameters, ranges[0], 0),
          .gradients = model.gradients,
          .statistics = cut(model.statistics, ranges[1], model.parameters.size()),
          .optimizer_state = optimizer_state,
          .optimizer_step = model.optimizer_step,
          .fetch = widened(model.fetch, model),
          .store = widened(model.store, model),
          .gradients_are_finite = model.gradients_are_finite};
}  // NOLINT(clang-analyzer-cplusplus.NewDeleteLeaks): std::function frees its callable

decltype(Fragment::mode) mode_of(const RunPlan& plan, const TrainedModel& model,
                                 std::uint64_t step) {
  static_assert(Mode<MoshpitSgd> && Mode<CollectiveBatch> && Mode<OuterSteps>);
  if (plan.mode == TrainingMode::collective) return CollectiveBatch(plan, model);
  if (has_anchor(plan.mode)) return OuterSteps(plan, model);
  return MoshpitSgd(plan, model, step);
}

}  // namespace

Fragment make_fragment(const RunPlan& plan, const TrainedModel& model, std::uint32_t index,
                       std::uint64_t step) {
  const StateParts<Range> ranges = ranges_of(plan, model, index);
  TrainedModel view = view_of(plan, model, index, ranges);
  if (hides_optimizer_state(plan, model)) view.optimizer_state = {};
  view.device = model.device;
  if (view.device) view.device->prefetch = widened(view.device->prefetch, model);
  fetch_state(view);
  return {.index = index, .ranges = ranges, .model = view, .mode = mode_of(plan, view, step)};
}

StateParts<std::span<const float>> state_of(Fragment& fragment) {
  if (const auto* const outer = std::get_if<OuterSteps>(&fragment.mode)) {
    return {outer->outer().anchor(), fragment.model.statistics, outer->outer().velocity()};
  }
  const auto [parameters, buffers, optimizer_state] = state_to_change(fragment);
  return {parameters, buffers, optimizer_state};
}

StateParts<std::span<float>> state_to_change(Fragment& fragment) {
  return std::visit(
      [&](auto& mode) -> StateParts<std::span<float>> {
        return {mode.parameters(), fragment.model.statistics, mode.optimizer_state()};
      },
      fragment.mode);
}

void write_state(Fragment& fragment, std::span<float> out) {
  auto next = out.begin();
  for (const auto part : state_of(fragment)) next = std::ranges::copy(part, next).out;
}

Sketch sketch_of_replica(Fragment& fragment) { return sketch_of(state_of(fragment)[0]); }

Magnitude update_of(Fragment& fragment, const LocalWork& work) {
  return std::visit([&](auto& mode) { return mode.update(work); }, fragment.mode);
}

}  // namespace moshpit
