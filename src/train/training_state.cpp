// Training: the run's state as late peers and checkpoints get it, and as it is loaded.
#include <algorithm>
#include <array>
#include <utility>

#include "base/assert.hpp"
#include "train/model_memory.hpp"
#include "train/training.hpp"

namespace moshpit {
namespace {

void give_zeros(std::size_t count, const ValueSink& sink) {
  static constexpr std::array<float, 4096> zeros{};
  for (std::size_t given = 0; given < count; given += zeros.size()) {
    sink(std::span(zeros).first(std::min(zeros.size(), count - given)));
  }
}

}  // namespace

Training::Standing Training::standing() const {
  Standing worst = Standing::level;
  for (const Fragment& fragment : fragments_) worst = std::min(worst, fragment.lineage.standing());
  return worst;
}

// A peer that loads the state takes this for each fragment, and so never claims too much.
double Training::work() const {
  double least = fragments_.front().lineage.work();
  for (const Fragment& fragment : fragments_) least = std::min(least, fragment.lineage.work());
  return least;
}

// Without fragments, the step that this peer has just made replaced all of its state.
std::uint64_t Training::step_of_state() const {
  if (fragments_.size() == 1 || has_final_state()) return steps_begun_;
  const auto stalest = std::ranges::max_element(fragments_, {}, &Fragment::steps_lacking);
  return steps_begun_ - std::min(steps_begun_, stalest->steps_lacking * fragments_.size());
}

bool Training::has_final_state() const {
  return std::ranges::all_of(fragments_, &Fragment::has_final_state);
}

LocalWork Training::work_in_no_average(const Fragment& fragment) const {
  LocalWork work = fragment.waiting;
  for (const StepUnderWay& step : under_way_) {
    if (fragment_at(plan_, step.number) == fragment.index) work += step.work;
  }
  return work;
}

// No group has judged the latest local work yet. It is in the buffers, and in Moshpit SGD in all of
// the state. An empty part stands for zeros. Requires: the fragment is fetched.
StateParts<std::span<const float>> Training::sound_state_of(Fragment& fragment) {
  if (!fragment.model.statistics.empty()) repair_buffers();
  const auto state = state_of(fragment);
  const bool is_broken =
      makes_local_steps() &&
      (fragment.lineage.is_far_out(update_of(fragment, work_in_no_average(fragment)),
                                   plan_.outlier_factor) ||
       !all_finite(state[2]));
  if (!is_broken) return state;
  const Range range = fragment.ranges[1];
  const auto buffers = buffers_.remembered().subspan(range.begin - parameters(), range.size());
  const auto* const local = std::get_if<MoshpitSgd>(&fragment.mode);
  if (local == nullptr) return {state[0], buffers, state[2]};
  return {local->latest_mean(), buffers, {}};
}

std::vector<float> Training::state(std::span<const float> followed_by) {
  const auto stream = [&](const ValueSink& sink) {
    read_state(sink);
    sink(followed_by);
  };
  return collected(stream, plan_.elements + followed_by.size());
}

// The state has the parameters of all fragments, then their buffers, then their optimizer state.
void Training::read_state(const ValueSink& sink) {
  std::vector<StateParts<std::span<const float>>> sound;
  for (Fragment& fragment : fragments_) {
    fetch_state(fragment.model);
    sink(sound.emplace_back(sound_state_of(fragment))[0]);
  }
  for (const auto& parts : sound) sink(parts[1]);
  const bool must_fetch = fragments_.size() > 1 && !has_replicas();
  for (const Fragment& fragment : fragments_) {
    const std::span<const float> optimizer_state = sound[fragment.index][2];
    if (must_fetch) fragment.model.fetch(fragment.model.optimizer_state);
    sink(optimizer_state);
    give_zeros(fragment.ranges[2].size() - optimizer_state.size(), sink);
  }
}

// Copies the parts that no step has settled.
void Training::fill_offer(Fragment& fragment) {
  const auto is_known = [&](std::size_t part) {
    const bool is_shared = part == 0 || (part == 2 && has_replicas());
    return is_shared || fragment.offered.at(part).size() == fragment.ranges.at(part).size();
  };
  if (is_known(1) && is_known(2)) return;
  fetch_state(fragment.model);
  const auto parts = sound_state_of(fragment);
  for (std::size_t i = 0; i < parts.size(); ++i) {
    if (is_known(i)) continue;
    std::vector<float> copy(fragment.ranges.at(i).size());
    std::ranges::copy(parts.at(i), copy.begin());
    fragment.offered.at(i) = std::move(copy);
  }
}

std::vector<Values> Training::state_to_offer() {
  if (fragments_.size() == 1) return {Values(state())};
  std::vector<Values> parts(StateParts<Values>().size() * fragments_.size());
  for (Fragment& fragment : fragments_) {
    fill_offer(fragment);
    StateParts<Values> own = fragment.offered;
    if (const auto* const outer = std::get_if<OuterSteps>(&fragment.mode)) {
      own = {outer->outer().anchor(), own[1], outer->outer().velocity()};
    } else {
      own[0] = std::get<MoshpitSgd>(fragment.mode).latest_mean();
    }
    for (std::size_t i = 0; i < own.size(); ++i) {
      parts[i * fragments_.size() + fragment.index] = std::move(own.at(i));
    }
  }
  return parts;
}

bool Training::has_sound_work() {
  return std::ranges::none_of(fragments_, [this](Fragment& fragment) {
    fragment.model.fetch(fragment.model.parameters);
    return fragment.lineage.is_far_out(update_of(fragment, work_in_no_average(fragment)),
                                       plan_.outlier_factor);
  });
}

// A period whose averaging step is under way is complete, and is averaged again after a resume.
PartialPeriod Training::partial_period() {
  if (!makes_local_steps()) return {};
  PartialPeriod period;
  period.steps = is_under_way() && under_way_.front().takes_work ? plan_.period : steps_since_;
  if (!has_replicas()) return period;
  if (!has_sound_work()) return {};
  for (const Fragment& fragment : fragments_) {
    period.samples = std::max(period.samples, work_in_no_average(fragment).samples);
  }
  return period.samples > 0 ? period : PartialPeriod();
}

void Training::read_parameters(const ValueSink& sink) {
  for (const Fragment& fragment : fragments_) {
    fragment.model.fetch(fragment.model.parameters);
    sink(fragment.model.parameters);
  }
}

void Training::continue_period(const PartialPeriod& period, std::span<const float> parameters) {
  steps_since_ = period.steps;
  if (parameters.size() != model_.parameters.size()) return;
  // A fragment has up to a whole period of work, however recent the last step was.
  const std::uint64_t batches = fragments_.size() > 1 ? plan_.period : period.steps;
  for (Fragment& fragment : fragments_) {
    const std::span<float> own = fragment.model.parameters;
    fragment.model.fetch(own);
    std::ranges::copy(parameters.subspan(fragment.ranges[0].begin, own.size()), own.begin());
    fragment.model.store(own);
    fragment.waiting = {period.samples, batches};
  }
}

void Training::take_up(const RunState& downloaded) {
  load_state(std::span(downloaded.values).first(plan_.elements), downloaded.step, Standing::level,
             downloaded.work);
  reach(downloaded.position);
}

void Training::load_state(std::span<const float> state, std::uint64_t step, Standing standing,
                          double work) {
  MOSHPIT_ASSERT(!is_under_way() && state.size() == plan_.elements);
  model_.fetch(model_.statistics);  // as a whole, because the model may interpret them
  steps_begun_ = std::max(steps_begun_, step);
  for (Fragment& fragment : fragments_) {
    const std::array own{fragment.model.parameters, fragment.model.optimizer_state};
    std::ranges::for_each(own, fragment.model.fetch);
    const auto parts = state_to_change(fragment);
    for (std::size_t i = 0; i < parts.size(); ++i) {
      const Range range = fragment.ranges.at(i);
      std::ranges::copy(state.subspan(range.begin, range.size()), parts.at(i).begin());
    }
    std::visit([&](auto& mode) { mode.restart(step); }, fragment.mode);
    fragment.lineage.restart(standing, work);
    if (has_replicas()) fragment.lineage.note_replica(parts[0]);
    fragment.offered = {};
    fragment.mean = {};
    fragment.all_agreed = false;
    fragment.has_final_state = is_final_step(step) && standing != Standing::newcomer;
    fragment.steps_lacking =
        turns_of(plan_, fragment.index, steps_begun_) - turns_of(plan_, fragment.index, step);
    std::ranges::for_each(own, fragment.model.store);
  }
  model_.store(model_.statistics);
  buffers_.note();
}

}  // namespace moshpit
