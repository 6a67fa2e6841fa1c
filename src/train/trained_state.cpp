#include "train/trained_state.hpp"

#include <algorithm>
#include <array>
#include <utility>

#include "base/assert.hpp"
#include "train/model_memory.hpp"

namespace moshpit {
namespace {

std::vector<Fragment> fragments_of(const RunPlan& plan, const TrainedModel& model,
                                   std::uint64_t step) {
  MOSHPIT_ASSERT(model.gradients.size() == model.parameters.size());
  MOSHPIT_ASSERT(plan_for(model, plan.mode).elements == plan.elements);
  std::vector<Fragment> fragments;
  fragments.reserve(plan.fragments);
  for (std::uint32_t i = 0; i < plan.fragments; ++i) {
    fragments.push_back(make_fragment(plan, model, i, step));
  }
  return fragments;
}

void give_zeros(std::size_t count, const ValueSink& sink) {
  static constexpr std::array<float, 4096> zeros{};
  for (std::size_t given = 0; given < count; given += zeros.size()) {
    sink(std::span(zeros).first(std::min(zeros.size(), count - given)));
  }
}

}  // namespace

TrainedState::TrainedState(RunPlan plan, TrainedModel model, std::uint64_t step, Standing standing)
    : plan_(std::move(plan)),
      model_(std::move(model)),
      fragments_(fragments_of(plan_, model_, step)),
      buffers_(model_.statistics),
      steps_begun_(step) {
  for (Fragment& fragment : fragments_) {
    fragment.lineage.restart(standing, 0);
    if (has_replicas(plan_)) fragment.lineage.note_replica(state_of(fragment)[0]);
  }
}

LocalWork TrainedState::take_work(Fragment& fragment) {
  fresh_samples_ = 0;
  return std::exchange(fragment.waiting, {});
}

void TrainedState::lose(const LocalWork& of_fragment) {
  batches_lost_ += static_cast<double>(of_fragment.batches) / plan_.fragments;
}

Fragment& TrainedState::fragment_of(const StepUnderWay& step) {
  return fragments_[fragment_at(plan_, step.number)];
}

void TrainedState::add_batch(double samples) {
  for (Fragment& fragment : fragments_) fragment.all_agreed = false;
  if (samples == 0) return;  // it only takes part in the steps that others begin
  if (!take_batch(samples)) return skip_batches(1);
  fresh_samples_ += samples;
  for (Fragment& fragment : fragments_) fragment.waiting += {samples, 1};
}

bool TrainedState::take_batch(double samples) {
  if (deferred_.add(model_, samples)) {
    if (makes_local_steps(plan_)) model_.optimizer_step();
    return true;
  }
  // The optimizer steps the whole model, whichever fragment calls it.
  const bool is_good =
      std::visit([&](auto& mode) { return mode.add_batch(samples); }, fragments_.front().mode);
  if (is_good) deferred_.found_good();
  return is_good;
}

void TrainedState::settle_batches() {
  const auto [good, bad] = deferred_.settle(model_);
  auto* const batch = std::get_if<CollectiveBatch>(&fragments_.front().mode);
  if (batch != nullptr && good.batches > 0) batch->put_back(model_.gradients, good.samples);
  if (bad.batches == 0) return;
  for (Fragment& fragment : fragments_) fragment.waiting -= bad;
  fresh_samples_ = std::max(0.0, fresh_samples_ - bad.samples);
  skip_batches(bad.batches);
}

void TrainedState::skip_batches(std::uint64_t count) {
  dropped_ += count;
  batches_lost_ += static_cast<double>(count);
  warnings_.add(bad_batch_warning());
  model_.fetch(model_.statistics);
  repair_buffers();
}

// Of all fragments, because a bad update to one has spoiled the gradients of the others. With all
// that the optimizer keeps to itself: one moment without the other would make the next step a leap.
void TrainedState::discard_work(bool is_broken, LocalWork ended) {
  settle_batches();
  if (is_broken) ++dropped_;
  lose(ended);
  for (Fragment& fragment : fragments_) {
    fetch_state(fragment.model);
    std::visit([](auto& mode) { mode.discard_work(); }, fragment.mode);
    store_state(fragment.model);
    fragment.update.reset();
    lose(std::exchange(fragment.waiting, {}));
    fragment.steps_in_vain = 0;
    fragment.all_agreed = false;
  }
  for (StepUnderWay& step : under_way_) step.was_discarded = true;
  if (hides_optimizer_state(plan_, model_)) zero_part(model_, model_.optimizer_state);
  std::ranges::fill(model_.own_memory, 0.0F);
  model_.store(model_.own_memory);
  fresh_samples_ = 0;
}

void TrainedState::repair_buffers() {
  if (buffers_.repair()) model_.store(model_.statistics);
}

TrainedState::Standing TrainedState::standing() const {
  Standing worst = Standing::level;
  for (const Fragment& fragment : fragments_) worst = std::min(worst, fragment.lineage.standing());
  return worst;
}

// A peer that loads the state takes this for each fragment, and so never claims too much.
double TrainedState::work() const {
  double least = fragments_.front().lineage.work();
  for (const Fragment& fragment : fragments_) least = std::min(least, fragment.lineage.work());
  return least;
}

// Without fragments, the step that this peer has just made replaced all of its state.
std::uint64_t TrainedState::step_of_state() const {
  if (fragments_.size() == 1 || has_final_state()) return steps_begun_;
  const auto stalest = std::ranges::max_element(fragments_, {}, &Fragment::steps_lacking);
  return steps_begun_ - std::min(steps_begun_, stalest->steps_lacking * fragments_.size());
}

bool TrainedState::has_final_state() const {
  return std::ranges::all_of(fragments_, &Fragment::has_final_state);
}

LocalWork TrainedState::work_in_no_average(const Fragment& fragment) const {
  LocalWork work = fragment.waiting;
  for (const StepUnderWay& step : under_way_) {
    if (fragment_at(plan_, step.number) == fragment.index) work += step.work;
  }
  return work;
}

// No group has judged the latest local work yet. It is in the buffers, and in Moshpit SGD in all of
// the state. An empty part stands for zeros. Requires: the fragment is fetched.
StateParts<std::span<const float>> TrainedState::sound_state_of(Fragment& fragment) {
  if (!fragment.model.statistics.empty()) repair_buffers();
  const auto state = state_of(fragment);
  const bool is_broken =
      makes_local_steps(plan_) &&
      (fragment.lineage.is_far_out(update_of(fragment, work_in_no_average(fragment)),
                                   plan_.outlier_factor) ||
       !all_finite(state[2]));
  if (!is_broken) return state;
  const Range range = fragment.ranges[1];
  const auto buffers =
      buffers_.remembered().subspan(range.begin - model_.parameters.size(), range.size());
  const auto* const local = std::get_if<MoshpitSgd>(&fragment.mode);
  if (local == nullptr) return {state[0], buffers, state[2]};
  return {local->latest_mean(), buffers, {}};
}

// The state has the parameters of all fragments, then their buffers, then their optimizer state.
void TrainedState::read_state(const ValueSink& sink) {
  std::vector<StateParts<std::span<const float>>> sound;
  for (Fragment& fragment : fragments_) {
    fetch_state(fragment.model);
    sink(sound.emplace_back(sound_state_of(fragment))[0]);
  }
  for (const auto& parts : sound) sink(parts[1]);
  const bool must_fetch = fragments_.size() > 1 && !has_replicas(plan_);
  for (const Fragment& fragment : fragments_) {
    const std::span<const float> optimizer_state = sound[fragment.index][2];
    if (must_fetch) fragment.model.fetch(fragment.model.optimizer_state);
    sink(optimizer_state);
    give_zeros(fragment.ranges[2].size() - optimizer_state.size(), sink);
  }
}

// Copies the parts that no step has settled.
void TrainedState::fill_offer(Fragment& fragment) {
  const auto is_known = [&](std::size_t part) {
    const bool is_shared = part == 0 || (part == 2 && has_replicas(plan_));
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

std::vector<Values> TrainedState::state_to_offer() {
  const auto whole = [this](const ValueSink& sink) { read_state(sink); };
  if (fragments_.size() == 1) return {Values(collected(whole, plan_.elements))};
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

bool TrainedState::has_sound_work() {
  return std::ranges::none_of(fragments_, [this](Fragment& fragment) {
    fragment.model.fetch(fragment.model.parameters);
    return fragment.lineage.is_far_out(update_of(fragment, work_in_no_average(fragment)),
                                       plan_.outlier_factor);
  });
}

// A period whose averaging step is under way is complete, and is averaged again after a resume.
PartialPeriod TrainedState::partial_period(std::uint64_t steps) {
  settle_batches();
  if (const auto* const batch = std::get_if<CollectiveBatch>(&fragments_.front().mode)) {
    return {0, batch->gradients().samples()};
  }
  PartialPeriod period;
  period.steps = is_under_way() && under_way_.front().takes_work ? plan_.period : steps;
  if (!has_replicas(plan_)) return period;
  if (!has_sound_work()) return {};
  for (const Fragment& fragment : fragments_) {
    period.samples = std::max(period.samples, work_in_no_average(fragment).samples);
  }
  return period.samples > 0 ? period : PartialPeriod();
}

void TrainedState::read_local_work(const ValueSink& sink) {
  if (const auto* const batch = std::get_if<CollectiveBatch>(&fragments_.front().mode)) {
    return sink(batch->gradients().mean());
  }
  for (const Fragment& fragment : fragments_) {
    fragment.model.fetch(fragment.model.parameters);
    sink(fragment.model.parameters);
  }
}

void TrainedState::continue_period(const PartialPeriod& period, std::span<const float> parameters) {
  if (parameters.size() != model_.parameters.size()) return;
  if (auto* const batch = std::get_if<CollectiveBatch>(&fragments_.front().mode)) {
    batch->put_back(parameters, period.samples);
    fragments_.front().waiting = {period.samples, 1};
    fresh_samples_ = period.samples;
    return;
  }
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

void TrainedState::load_state(std::span<const float> state, std::uint64_t step, Standing standing,
                              double work) {
  MOSHPIT_ASSERT(!is_under_way() && state.size() == plan_.elements);
  settle_batches();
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
    if (has_replicas(plan_)) fragment.lineage.note_replica(parts[0]);
    fragment.offered = {};
    fragment.mean = {};
    if (makes_local_steps(plan_)) lose(std::exchange(fragment.waiting, {}));
    fragment.all_agreed = false;
    fragment.has_final_state = is_final_step(plan_, step) && standing != Standing::newcomer;
    fragment.steps_lacking =
        turns_of(plan_, fragment.index, steps_begun_) - turns_of(plan_, fragment.index, step);
    std::ranges::for_each(own, fragment.model.store);
  }
  model_.store(model_.statistics);
  buffers_.note();
}

}  // namespace moshpit
