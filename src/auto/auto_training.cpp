#include "auto/auto_training.hpp"

#include "train/step_effect.hpp"

namespace moshpit {
namespace {

// A peer that has missed the work of no more than three periods keeps its own. Step numbers would
// be no measure, because they jump when a partition heals.
constexpr double periods_forgiven = 3.5;

}  // namespace

AutoTraining::AutoTraining(RunPlan plan, TrainedModel model, std::uint64_t steps_begun,
                           std::uint64_t seed)
    : plan_(std::move(plan)),
      shapes_(plan_),
      local_(shapes_, std::move(model)),
      replica_(plan_, shapes_, local_.first_anchors(), steps_begun),
      turns_(plan_, shapes_, replica_, local_, mishaps_),
      timetable_(plan_, local_.changes(), steps_begun),
      seeds_(seed) {}

// --- the training side ---

void AutoTraining::start() {
  timetable_.begin_after(steps_begun());
  exchange_with(LocalWeights::Orders(plan_.fragments));  // last: a step may begin in its callbacks
}

void AutoTraining::add_batch(double samples, Time now) {
  if (samples == 0) return timetable_.batch_was_empty();
  // A follower's steps count less than a member's, and must not hurry the run to its end.
  timetable_.batch_ended(samples, !is_outside_, now);
  if (!local_.step(samples)) return skip_batches(1);
  timetable_.step_was_made(samples, now);
}

void AutoTraining::skip_batches(std::uint64_t count) {
  mishaps_.dropped += count;
  mishaps_.batches_lost += static_cast<double>(count);
  mishaps_.warnings.add(bad_batch_warning());
}

void AutoTraining::end_run() {
  timetable_.position().end_here();
  hurry();
}

void AutoTraining::weights_edited() {
  edit_.happened(turns_.latest_step(), local_steps());
  has_unpacked_edit_ = true;
  for (std::uint32_t i = 0; i < plan_.fragments; ++i) {
    replica_.lineage(i).forget_usual_norms();
    local_.changes()[i].weights_edited();
  }
}

// The last average cannot wait for a majority, so the members' updates are compared as always.
EditRole AutoTraining::edit_role(std::uint64_t step) const {
  if (is_outside_) return EditRole::none;
  const EditRole role = edit_.role_in(step, timetable_.has_company() || !timetable_.agreed());
  return timetable_.is_at_the_end() && role != EditRole::shares ? EditRole::none : role;
}

bool AutoTraining::has_edit(std::uint64_t step) const {
  return edit_.role_in(step, true) != EditRole::none;
}

Codec AutoTraining::codec_for(std::uint32_t fragment, Time now) const {
  const bool needs_int1 = timetable_.agreed().value_or(Tempo()).costs.packs_on_device;
  const bool is_editing = edit_role(turns_.latest_step() + 1) != EditRole::none;
  return is_editing && !needs_int1 ? Codec::int4 : timetable_.codec_for(fragment, now);
}

// The last change is sent in the plan's codec, because nothing sends its rounding error later.
PassOrder AutoTraining::pack_order(std::uint32_t fragment, Time now, bool is_asked_for) {
  const bool is_last = timetable_.is_at_the_end() && !is_outside_;
  const bool may_be_alone =
      timetable_.agreed() ? !timetable_.has_company() : is_last || is_asked_for;
  return {.kind = PassOrder::Kind::pack,
          .codec = is_outside_                          ? Codec::int1
                   : is_last || timetable_.saves_work() ? plan_.codec
                                                        : codec_for(fragment, now),
          .seed = static_cast<std::uint32_t>(seeds_.next()),
          .copies_weights = may_be_alone,
          .notes_zeros = is_last || timetable_.may_be_last_pack()};
}

std::size_t AutoTraining::exchange(Time now) {
  FragmentSet due = timetable_.fragments_due(now, is_outside_);
  for (std::uint32_t i = 0; i < plan_.fragments && has_unpacked_edit_; ++i) due.set(i);
  has_unpacked_edit_ = false;
  LocalWeights::Orders orders(plan_.fragments);
  for (std::uint32_t i = 0; i < plan_.fragments; ++i) {
    if (due[i] && !local_.is_held(i) && !local_.is_discarded())
      orders[i] = pack_order(i, now, false);
  }
  exchange_with(orders);
  if (timetable_.is_at_the_end()) hurry();  // to tell the others
  return due.count();
}

void AutoTraining::exchange_with(const LocalWeights::Orders& orders) {
  if (std::ranges::any_of(orders, [](const auto& order) { return order.has_value(); })) {
    const LocalWork bad = local_.settle_batches();
    if (bad.batches > 0) skip_batches(bad.batches);
    timetable_.take_back_samples(bad.samples);
  }
  if (is_closed_) local_.discard();
  passed_ += local_.exchange(orders);
  meter().set_packs_on_device(local_.packs_on_device());
}

void AutoTraining::hand_over_all(Time now) {
  LocalWeights::Orders orders(plan_.fragments);
  for (std::uint32_t i = 0; i < plan_.fragments; ++i) {
    const OwnChange& change = local_.changes()[i];
    local_.hold(i, false);
    if (change.steps_ahead() > 0 || !change.has_work_in(plan_.codec)) {
      orders[i] = pack_order(i, now, true);
    }
  }
  exchange_with(orders);
}

void AutoTraining::hand_over_last_work(Time now) {
  timetable_.end();
  hand_over_all(now);
}

bool AutoTraining::check_model() {
  for (std::uint32_t i = 0; i < plan_.fragments; ++i) local_.hold(i, false);
  const LocalWeights::Orders orders(plan_.fragments, PassOrder{PassOrder::Kind::measure});
  const bool was_closed = is_closed_;
  exchange_with(orders);
  if (is_closed_ && !was_closed) exchange_with(orders);  // the run has ended during a callback
  return !local_.is_discarded() && turns_.has_sound_work();
}

void AutoTraining::take_final_model() {
  is_closed_ = false;
  local_.discard();
  exchange_with(LocalWeights::Orders(plan_.fragments));
}

bool AutoTraining::must_wait(const Run& run) const {
  return (turns_.is_under_way() || due_at(run)) && timetable_.needs_average();
}

// --- the averaging side ---

std::optional<Time> AutoTraining::due_at(const Run& run) const {
  if (is_over(run)) return std::nullopt;
  const std::uint64_t latest = turns_.latest_step();
  return timetable_.due_at(run, latest, local_.is_held(fragment_at(plan_, latest + 1)));
}

// A follower leaves out whole periods, so that its fragments still take turns.
StepRequest AutoTraining::begin(const Run& run) {
  const std::uint64_t next = turns_.latest_step() + 1;
  const std::uint64_t missed = std::max(next, run.newest_step) - next;
  const std::uint64_t step = next + missed - (is_outside_ ? missed % plan_.fragments : 0);
  const std::uint32_t fragment = fragment_at(plan_, step);
  const EditRole edit = edit_role(step);
  Tempo tempo = timetable_.tempo(fragment, run.now);
  tempo.is_edited = edit_.is_waiting();
  if (edit != EditRole::none) tempo.codec = codec_for(fragment, run.now);
  const Duration since = run.now - timetable_.turn(fragment).began;
  const double samples = timetable_.turn_begins(fragment, run.now);
  const bool abstains = edit == EditRole::withholds || edit == EditRole::yields;
  return turns_.begin({.step = step,
                       .others_began = run.newest_step >= next,
                       .samples = edit_.weight_for(edit, samples),
                       .other_samples = timetable_.beyond_weight(),
                       .tempo = tempo,
                       .since_last = since,
                       .saves_work = edit == EditRole::none ? timetable_.saves_work() : abstains,
                       .edit = edit,
                       .last_position = timetable_.position().last_step(),
                       .tail_share = timetable_.tail_share(),
                       .has_edit = has_edit(step)});
}

void AutoTraining::prepare_end_of_turn(const StepOutcome& outcome) {
  if (outcome.report.rounds.empty() || replaced_nothing(outcome)) return;
  const Review& review = *outcome.review;
  if (review.mean.empty() || !review.state.empty()) return;
  replica_.prepare_mean(fragment_at(plan_, outcome.report.step), review.mean);
}

void AutoTraining::end_turn(StepOutcome outcome, Duration computing) {
  bool is_level = false;
  if (const auto& review = outcome.review) {
    is_outside_ = review->is_outside;
    if (review->run_state) arrival_ = review->run_state;
    const bool is_in_group = !outcome.report.rounds.empty() && has_common_mean(outcome);
    is_level = is_in_group && !is_outside_ && !review->is_behind;
  }
  timetable_.turn_ended(outcome, computing);
  const bool came_back = outcome.report.rounds.empty();
  const std::shared_ptr<const Review> review = outcome.review;
  const std::uint64_t step = outcome.report.step;
  const bool has_others = !came_back && has_common_mean(outcome);
  turns_.settle(std::move(outcome));
  if (came_back) timetable_.turn_came_back(turns_.latest_step());
  if (!came_back) {
    edit_.step_ended(step, review->provenance.tempo.value_or(Tempo()), local_steps());
    if (fragment_at(plan_, step) == 0)
      samples().turn_ended(*review, replica_.lineage(0).work(), has_others);
  }
  if (is_level) forgiven_work_ = work() + periods_forgiven * replica_.step_work();
}

// The local work is dropped if it began from an outdated or rounded model.
bool AutoTraining::take_up_arrival(Time now) {
  if (!arrival_ || turns_.is_under_way()) return false;
  const RunState state = *std::move(arrival_);
  arrival_.reset();
  attachments().load_from_end_of(state.values);
  const bool keeps_work = !is_outside_ && state.work <= forgiven_work_;
  load(state, keeps_work);
  timetable_.state_arrived(steps_begun(), keeps_work, now);
  return true;
}

// --- the end ---

bool AutoTraining::has_agreed_on_end() const {
  const std::optional<Tempo>& agreed = timetable_.agreed();
  return agreed && !is_outside_ &&
         (agreed->all_end || timetable_.position().is_last(agreed->position));
}

bool AutoTraining::is_over(const Run& run) const {
  if (plan_.steps == 0 || turns_.is_under_way()) return false;
  return has_agreed_on_end() || std::max(steps_begun() + 1, run.newest_step) >= plan_.steps;
}

std::optional<Duration> AutoTraining::wait_before_closing(const Run& run) const {
  if (!timetable_.has_company() && run.newest_step <= steps_begun()) return std::nullopt;
  return timetable_.wait_before_closing();
}

void AutoTraining::prepare_closing() {
  if (has_agreed_on_end()) replica_.skip_to(plan_.steps - 1);
  timetable_.end();
  is_closed_ = true;
}

// Only packed steps count. A peer without any still has weight, for what packing has left behind.
std::optional<StepRequest> AutoTraining::begin_closing(Run run) {
  if (steps_begun() >= last_closing_step(plan_)) return std::nullopt;
  if (!is_closing(plan_, std::max(steps_begun(), run.newest_step))) replica_.closing_begins();
  const std::uint64_t step = std::max({steps_begun() + 1, run.newest_step, plan_.steps});
  const std::uint32_t fragment = fragment_at(plan_, step);
  const auto steps =
      static_cast<double>(turns_.steps_unsent(fragment) - local_.changes()[fragment].steps_ahead());
  const bool others_began = run.newest_step > steps_begun() && step != plan_.steps;
  const double samples = timetable_.latest_batch() * std::max(1.0, steps);
  const double weight = timetable_.last_weight(samples);
  const std::uint64_t next = turns_.latest_step() + 1;
  StepRequest request = turns_.begin({.step = step,
                                      .others_began = others_began,
                                      .samples = weight,
                                      .other_samples = std::max(0.0, samples - weight),
                                      .edit = edit_role(next),
                                      .tail_share = timetable_.tail_share(),
                                      .has_edit = has_edit(next)});
  request.unhurried = true;
  return request;
}

// --- the state ---

bool AutoTraining::shares_its_state() const {
  return timetable_.has_company() && plan_.fragments > 1 && !is_outside_ &&
         !timetable_.is_at_the_end();
}

double AutoTraining::progress(const Run& run) const {
  if (plan_.steps == 0) return 0;
  if (timetable_.is_at_the_end() || is_over(run)) return 1;
  if (plan_.samples > 0) {
    return std::min(1.0,
                    timetable_.position().samples().value() / static_cast<double>(plan_.samples));
  }
  return static_cast<double>(position()) / static_cast<double>(last_position(plan_));
}

Attachments AutoTraining::attachments() {
  SharedBuffers& buffers = local_.buffers();
  return {buffers.attachments(), [&buffers](auto) { buffers.attachments_changed(); }};
}

void AutoTraining::read_state(const ValueSink& sink) {
  for (std::uint32_t i = 0; i < plan_.fragments; ++i) sink(replica_.anchor(i));
  sink(local_.buffers().values());
}

std::vector<Values> AutoTraining::state_to_offer() {
  std::vector<Values> parts;
  parts.reserve(plan_.fragments + 1);
  for (std::uint32_t i = 0; i < plan_.fragments; ++i) parts.push_back(replica_.anchor(i));
  parts.push_back(local_.buffers().to_offer());
  return parts;
}

RunState AutoTraining::run_state(std::uint64_t step, std::vector<Values> parts) const {
  return {step, {}, work(), std::move(parts), position(), replica_.work_by_fragment()};
}

void AutoTraining::load_state(std::span<const float> state, std::uint64_t step, Standing standing,
                              double work) {
  std::ranges::for_each(local_.changes(), &OwnChange::release_anchor);
  replica_.load(state, step, standing, {&work, 1});
  turns_.anchors_loaded(false);
  samples().restart(work);
  local_.buffers().replace(state.subspan(plan_.changes));
}

void AutoTraining::load(const RunState& state, bool keeps_work) {
  if (!keeps_work) std::ranges::for_each(local_.changes(), &OwnChange::release_anchor);
  const bool has_all = state.work_by_fragment.size() == plan_.fragments;
  replica_.load(state.values, state.step, Standing::level,
                has_all ? std::span(state.work_by_fragment) : std::span(&state.work, 1));
  turns_.anchors_loaded(keeps_work);
  reach(state.position);
  samples().restart(state.work);
  const Values mean = state.values.part(plan_.changes, plan_.elements - plan_.changes).copied();
  SharedBuffers& buffers = local_.buffers();
  keeps_work ? buffers.take_mean(mean, buffers.values()) : buffers.replace(mean);
}

void AutoTraining::continue_period(const PartialPeriod& period, std::span<const float> parameters) {
  if (parameters.size() != plan_.changes) return;
  local_.continue_from(parameters);
  timetable_.step_was_made(period.samples, {});
}

}  // namespace moshpit
