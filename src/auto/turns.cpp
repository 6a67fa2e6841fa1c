#include "auto/turns.hpp"

#include <algorithm>
#include <cmath>
#include <memory>

#include "base/assert.hpp"
#include "base/hash.hpp"
#include "base/norms.hpp"
#include "train/step_effect.hpp"

namespace moshpit {
namespace {

Values copy_of(std::span<const float> values) { return std::vector(values.begin(), values.end()); }

Magnitude magnitude_of(double norm, std::uint64_t steps) {
  return {norm, std::max(1.0, static_cast<double>(steps))};
}

// The chunks of the work that had this fate in the step. Empty if there are none.
Packed chunks_of(Packed sent, const StepOutcome& outcome, ChunkOutcome fate) {
  if (std::ranges::count(outcome.chunks, fate) == 0) return {};
  for (std::size_t i = 0; i < sent.chunks.size(); ++i) {
    if (outcome.chunks[i] != fate) sent.chunks[i] = {};
  }
  return sent;
}

bool was_counted(const Review& review) { return std::ranges::count(review.counted, true) > 0; }

}  // namespace

bool has_common_mean(const StepOutcome& outcome) {
  const bool has_company = outcome.review->provenance.tempo.value_or(Tempo()).costs.has_company;
  return has_company ? !replaced_nothing(outcome) : is_shared(outcome);
}

Turns::Turns(const RunPlan& plan, const FragmentShapes& shapes, Replica& replica, LocalModel& local,
             Mishaps& mishaps)
    : plan_(plan),
      shapes_(shapes),
      replica_(replica),
      local_(local),
      mishaps_(mishaps),
      follower_(shapes, plan.weight_limit),
      parts_(plan.fragments) {}

std::uint64_t Turns::latest_step() const {
  return std::max(replica_.steps_begun(), is_under_way() ? under_way_.back().order.step : 0);
}

std::uint64_t Turns::steps_unsent(std::uint32_t fragment) const {
  const OwnChange& change = local_.changes()[fragment];
  return parts_[fragment].steps_begun + change.steps_waiting() + change.steps_ahead();
}

bool Turns::has_sound_work() const {
  for (std::uint32_t i = 0; i < parts_.size(); ++i) {
    const Magnitude update = magnitude_of(local_.changes()[i].norm(), steps_unsent(i));
    if (replica_.lineage(i).is_far_out(update, plan_.outlier_factor)) return false;
  }
  return true;
}

// --- the request ---

StepRequest Turns::begin(const Order& order) {
  MOSHPIT_ASSERT(under_way_.size() < steps_at_once(plan_));
  Step step{order, fragment_at(plan_, order.step)};
  StepRequest request = is_closing(plan_, order.step) ? begin_state(step) : begin_change(step);
  request.step = order.step;
  if (replica_.standing() == Lineage::Standing::newcomer) request.weight = 0;
  under_way_.push_back(std::move(step));
  return request;
}

StepRequest Turns::begin_change(Step& step) {
  const std::uint32_t fragment = step.fragment;
  // On a straight path a tail average would only lag, and an edit it would dilute.
  const double unwanted = step.order.has_edit ? 1 : rule(fragment).straightness();
  step.order.tail_share = std::lerp(step.order.tail_share, 1.0, unwanted);
  const std::uint64_t steps =
      step.order.saves_work ? 0 : local_.changes()[fragment].steps_waiting();
  step.local_steps = steps;
  parts_[fragment].steps_begun += steps;
  parts_[fragment].is_empty = parts_[fragment].is_empty && steps == 0;
  if (parts_[fragment].is_empty && strikes_ > 0) step.order.samples = 0;  // or it dilutes the mean
  if (!step.order.saves_work) step.work = local_.changes()[fragment].take_work();
  const bool checks = is_check(plan_, step.order.step);
  const Values buffers = fragment == 0 ? copy_of(local_.buffers().values()) : Values();
  if (checks) step.given = buffers;

  Submission submission{inspect(step, {norm_of(step.given)}), replica_.anchor(fragment), buffers};
  submission.provenance.is_check = checks;
  submission.provenance.missed_samples = parts_[fragment].missed_samples + step.order.other_samples;
  if (step.order.edit == EditRole::none)
    submission.provenance.emphasis = local_.moments().emphasis();
  submission.provenance.strikes = step.strikes = strikes_;
  submission.provenance.ends_run = step.order.tempo.value_or(Tempo()).all_end;
  submission.provenance.brings_state = checks || replica_.lineage(fragment).is_state_needed();
  const bool is_plain = step.order.edit != EditRole::none;
  if (step.order.tempo && (is_plain || !step.order.saves_work))
    submission.carry = is_plain ? Carry() : parts_[fragment].rule.carry();
  submission.overlaps = is_under_way();
  std::optional<Tempo>& tempo = submission.provenance.tempo = step.order.tempo;
  if (!tempo && !step.order.has_edit) weigh_last_work(step);
  submission.change =
      step.work ? step.work->change : packed_zeros(shapes_.chunks(fragment), Codec::int1);
  StepRequest request{.what = Averaged::change,
                      .values = {},
                      .weight = std::min(step.order.samples, plan_.weight_limit),
                      .fragment = fragment};
  submission.own_samples = request.weight;
  submission.counts_alone = !step.order.others_began;
  if (tempo) {
    const ChangeSketch fresh = step.work ? step.work->fresh : ChangeSketch();
    if (!is_plain) tempo->stride = parts_[fragment].rule.report(fresh, steps);
    // Always with the same fragment, or a step that overlaps would bring the same summary again.
    if (fragment == 0) local_.moments().submit(submission, request.weight);
    follower_.mix_into(request, submission.change, step.order.since_last);
  }
  request.submission = std::make_shared<const Submission>(std::move(submission));
  return request;
}

void Turns::weigh_last_work(Step& step) {
  Part& part = parts_[step.fragment];
  const std::span<const ChunkShape> chunks = shapes_.chunks(step.fragment);
  if (step.work) {
    step.plain_work = step.work->change;
    local_.moments().fisher_weights().apply(shapes_.range(step.fragment).begin, chunks,
                                            step.work->change, plan_.codec);
  }
  if (step.order.tail_share == 1 && (!step.work || part.last_gain == 1)) return;
  PackedWork& work = step.work ? *step.work : step.work.emplace();
  work.change = part.tail.last_change(chunks, work.change, step.order.tail_share * part.last_gain,
                                      plan_.codec);
}

// Rounding has left small values where this peer's weights were zero. If all peers restore the same
// zeros, the closing steps send nothing. Otherwise they average the difference.
void Turns::restore_zeros(std::uint32_t fragment) {
  OwnChange& change = local_.changes()[fragment];
  const KeptZeros zeros = change.take_zeros();
  if (zeros.is_empty()) return;
  replica_.replace(fragment,
                   zeros.restored_in(replica_.anchor(fragment), shapes_.chunks(fragment)));
  change.anchor_jumped(replica_.anchor(fragment));
}

StepRequest Turns::begin_state(Step& step) {
  restore_zeros(step.fragment);
  const auto buffers = step.fragment == 0 ? local_.buffers().values() : std::span<const float>();
  Submission submission{inspect(step, {norm_of(buffers)}), {}};
  const Values& anchor = replica_.anchor(step.fragment);
  const auto write = [&](std::span<float> out) {
    std::ranges::copy(buffers, std::ranges::copy(anchor, out.begin()).out);
  };
  step.given =
      buffers.empty() ? anchor : Values::written(anchor.size() + buffers.size(), {}, write);
  Part& part = parts_[step.fragment];
  if (std::exchange(part.closed_with, step.given).data() != step.given.data()) {
    part.content = checksum(std::as_bytes(std::span<const float>(step.given)));
  }
  return {.values = step.given,
          .content = part.content,
          .submission = std::make_shared<const Submission>(std::move(submission)),
          .fragment = step.fragment};
}

// Makes sure that all that the step is given is finite.
Provenance Turns::inspect(Step& step, Magnitude estimates) {
  const Magnitude update = is_closing(plan_, step.order.step) ? Magnitude() : update_of_model(step);
  const bool has_finite_anchor = replica_.note_movement(step.fragment);
  Lineage& lineage = replica_.lineage(step.fragment);
  const bool is_judged = step.order.edit == EditRole::none;
  if (!is_judged) lineage.forget_usual_norms();
  if (has_finite_anchor && std::isfinite(update.norm))
    return lineage.provenance(is_judged ? update : Magnitude(), estimates);
  mishaps_.warnings.add(divergence_warning());
  if (!has_finite_anchor)
    local_.changes()[step.fragment].anchor_jumped(replica_.anchor(step.fragment));
  discard_work(true);
  step.work.reset();
  step.order.samples = 0;
  return lineage.provenance({}, {});
}

// Healthy peers may train different parts of a model, such as different experts. So a fragment's
// update is judged together with the latest ones of the other fragments. A peer with nothing new
// repeats its latest norm, which is still a measure for the others. The fragments' numbers of steps
// differ, and each counts as much as its fragment moves.
Magnitude Turns::update_of_model(const Step& step) {
  Part& own = parts_[step.fragment];
  if (step.work && step.work->norm != 0)
    own.update = magnitude_of(step.work->norm, own.steps_begun);
  double norm = 0;
  double norm_of_a_step = 0;
  for (std::uint32_t i = 0; i < parts_.size(); ++i) {
    const OwnChange& change = local_.changes()[i];
    const Magnitude part =
        parts_[i].update.value_or(magnitude_of(change.norm(), change.steps_waiting()));
    norm = std::hypot(norm, part.norm);
    norm_of_a_step = std::hypot(norm_of_a_step, part.norm / part.scale);
  }
  return {norm, norm > 0 ? std::max(1.0, norm / norm_of_a_step) : 1};
}

// --- the outcome ---

void Turns::settle(StepOutcome outcome) {
  const Step step = std::move(under_way_.front());
  under_way_.pop_front();
  if (outcome.review) {
    for (const TrainingWarning& warning : outcome.review->warnings) mishaps_.warnings.add(warning);
  }
  if (outcome.report.rounds.empty()) return local_.changes()[step.fragment].step_failed();
  const Review& review = *outcome.review;
  if (review.provenance.tempo) note_strikes(step, review.provenance.strikes);
  for (const FollowerWork& work : review.follower_work) follower_.add(work);
  if (review.is_ahead) std::ranges::fill(outcome.chunks, ChunkOutcome::kept);
  // An outdated anchor would take the model back until the next period brings the state.
  local_.hold(step.fragment, review.is_behind && !review.is_ahead);

  Lineage& lineage = replica_.lineage(step.fragment);
  const bool was_newcomer = replica_.standing() == Lineage::Standing::newcomer;
  // The work of a newcomer began from nowhere.
  const bool keeps_work = !review.is_outlier && !step.was_discarded &&
                          lineage.standing() != Lineage::Standing::newcomer;
  if (!keeps_work && !step.was_discarded) discard_work(review.is_outlier);
  if (is_closing(plan_, step.order.step)) {
    lineage.settle(review, 0);
    take_state(step, outcome);
  } else {
    // A change that the others have averaged already came too late, and waits for the next step.
    const bool is_lone = keeps_work && !step.order.others_began && met_nobody(outcome.report);
    const double of_group = replaced_nothing(outcome) ? 0 : review.samples;
    lineage.settle(review, is_lone && can_take_own_work(step) ? step.order.samples : of_group);
    double& missed = parts_[step.fragment].missed_samples;
    const bool has_missed = keeps_work && !is_lone && !was_counted(review) &&
                            (replaced_nothing(outcome) || review.has_listened);
    missed = has_missed ? missed + step.order.samples : 0;
    take_repair(step, review, keeps_work);
    is_lone ? take_own_work(step) : take_change(step, outcome);
    if (keeps_work && !is_lone && !step.order.tempo) take_last_work(step, outcome);
    if (review.provenance.tempo) local_.moments().step_ended(review);
  }
  replica_.step_ended(outcome.report.step, replaced_everything(outcome) && is_shared(outcome));
  warn_of_standing(step.fragment, was_newcomer);
}

// Steps overlap, so one that began before an outlier was known must not undo its strikes.
void Turns::note_strikes(const Step& step, std::uint32_t after) {
  if (after > step.strikes) strikes_ = std::max(strikes_, after);
  if (after < step.strikes && strikes_ > 0) --strikes_;
}

void Turns::take_change(const Step& step, const StepOutcome& outcome) {
  const Review& review = *outcome.review;
  Part& part = parts_[step.fragment];
  OwnChange& change = local_.changes()[step.fragment];
  const bool has_state = replica_.lineage(step.fragment).standing() != Lineage::Standing::newcomer;
  if (has_state && step.work && step.order.tempo && step.order.samples > 0 && was_counted(review))
    return give_up_counted_work(step, review);
  if (!has_state || replaced_nothing(outcome)) return change.step_failed();
  // Work that a failed step has given back can come without weight, while this peer pauses.
  const bool had_weight = step.order.samples > 0;
  const auto mine =
      static_cast<std::size_t>(std::ranges::count(outcome.chunks, ChunkOutcome::averaged));
  const bool counts = had_weight && mine > 0;
  if (counts && review.is_too_old) {
    mishaps_.batches_lost += static_cast<double>(part.steps_begun) / plan_.fragments;
  }
  if (counts)
    part.steps_begun = part.steps_begun * (outcome.chunks.size() - mine) / outcome.chunks.size();
  const std::optional<Tempo>& tempo = review.provenance.tempo;
  const bool is_in_group = tempo && !review.is_outside && has_common_mean(outcome);
  has_met_others_ = true;
  const bool follows_rule = is_in_group && step.order.edit == EditRole::none;
  if (follows_rule) {
    part.rule.observe(tempo->stride, tempo->position, step.order.last_position);
  }
  if (!step.order.saves_work) part.last_gain = follows_rule ? part.rule.last_gain() : 1;
  const double squares_of_mean = replica_.add_mean(step.fragment, review.mean);
  if (step.order.tempo)
    part.tail.add(shapes_.chunks(step.fragment), review.mean, step.order.tail_share);
  passed_ += review.mean.elements;
  const bool is_merged = follows_rule && counts && !review.is_behind;
  if (review.is_outside || step.order.edit != EditRole::none) change.drift() = {};
  if (follows_rule) {
    change.drift().observe(step.work ? step.work->fresh : ChangeSketch(), step.local_steps, *tempo,
                           squares_of_mean);
  }
  Packed taken;
  if (step.work && had_weight)
    taken = chunks_of(step.work->change, outcome, ChunkOutcome::averaged);
  Packed others_edit = step.order.edit == EditRole::none ? Packed() : review.mean;
  for (std::size_t i = 0; i < others_edit.chunks.size() && had_weight; ++i) {
    if (outcome.chunks[i] == ChunkOutcome::averaged) others_edit.chunks[i] = {};
  }
  change.step_ended(replica_.anchor(step.fragment), std::move(taken),
                    is_merged ? part.rule.merge() : Merge(), review.mean, others_edit);
}

// It comes back with the members' state, when this peer catches up.
void Turns::give_up_counted_work(const Step& step, const Review& review) {
  Packed taken = step.work.value_or(PackedWork()).change;
  for (std::size_t i = 0; i < taken.chunks.size(); ++i) {
    if (!review.counted[i]) taken.chunks[i] = {};
  }
  parts_[step.fragment].steps_begun = 0;
  local_.changes()[step.fragment].step_ended(replica_.anchor(step.fragment), std::move(taken), {},
                                             review.mean);
}

// The weights of a peer that has always been alone stay as they are, to the bit. So without a copy
// of them, its work waits for the next turn.
bool Turns::can_take_own_work(const Step& step) const {
  return step.work && (!step.work->weights.empty() || has_met_others_ || !step.order.tempo);
}

void Turns::take_own_work(const Step& step) {
  parts_[step.fragment].last_gain = 1;
  OwnChange& change = local_.changes()[step.fragment];
  if (!step.work || !can_take_own_work(step)) return change.step_failed();
  parts_[step.fragment].steps_begun = 0;
  if (step.work->weights.empty()) {
    const Packed& work = step.plain_work.empty() ? step.work->change : step.plain_work;
    replica_.add_mean(step.fragment, work);
    return change.step_ended(replica_.anchor(step.fragment), work, {}, work);
  }
  replica_.advance_to(step.fragment, step.work->weights);
  change.anchor_caught_up(step.work->weights);
}

// No later change would bring what the run's last average has failed to take. In the anchor, the
// closing steps average it.
void Turns::take_last_work(const Step& step, const StepOutcome& outcome) {
  if (!step.work || replaced_everything(outcome)) return;
  replica_.add_mean(step.fragment, chunks_of(step.work->change, outcome, ChunkOutcome::kept));
  local_.changes()[step.fragment].anchor_jumped(replica_.anchor(step.fragment));
}

// The group's state is that before the step's change. A healthy peer keeps its buffers, which
// follow its data, unless the step is a check.
void Turns::take_repair(const Step& step, const Review& review, bool keeps_work) {
  Values buffers = review.buffers;
  if (!review.state.empty()) {
    const std::size_t parameters = shapes_.range(step.fragment).size();
    replica_.replace(step.fragment, review.state.part(0, parameters));
    local_.changes()[step.fragment].anchor_jumped(replica_.anchor(step.fragment));
    buffers = review.state.part(parameters, review.state.size() - parameters).copied();
  }
  if (!keeps_work && !buffers.empty()) local_.buffers().replace(buffers);
  if (!keeps_work || step.given.empty()) return;
  buffers.empty() ? local_.buffers().offer(step.given)
                  : local_.buffers().take_mean(buffers, step.given);
}

// When the run is over all peers are to hold the same, so work that came too late is left out.
void Turns::take_state(const Step& step, const StepOutcome& outcome) {
  const std::size_t parameters = shapes_.range(step.fragment).size();
  std::vector<float> buffers = step.given.part(parameters, step.given.size() - parameters).copied();
  assign_mean(outcome, parameters, buffers);
  if (!buffers.empty()) local_.buffers().replace(buffers);
  // If all members held the same, the outcome has the values that were given, in their place.
  if (replaced_nothing(outcome) || outcome.values.data() == step.given.data()) return;
  parts_[step.fragment].closed_with = {};
  replica_.replace(step.fragment, outcome.values.part(0, parameters));
  local_.changes()[step.fragment].anchor_jumped(replica_.anchor(step.fragment));
}

// Of all fragments, because a bad update to one has spoiled the gradients of the others.
void Turns::discard_work(bool is_broken) {
  if (is_broken) ++mishaps_.dropped;
  mishaps_.batches_lost += local_.discard();
  local_.reset_optimizer();
  for (Part& part : parts_) {
    mishaps_.batches_lost += static_cast<double>(part.steps_begun) / plan_.fragments;
    part = {.is_empty = true};
  }
  for (Step& step : under_way_) step.was_discarded = true;
}

void Turns::anchors_loaded(bool keeps_work) {
  for (std::uint32_t i = 0; i < parts_.size(); ++i) {
    local_.hold(i, false);
    parts_[i].tail = {};
    local_.changes()[i].anchor_jumped(replica_.anchor(i));
    if (keeps_work) continue;
    parts_[i].missed_samples = 0;
    mishaps_.batches_lost +=
        static_cast<double>(std::exchange(parts_[i].steps_begun, 0)) / plan_.fragments;
  }
  if (keeps_work) return;
  mishaps_.batches_lost += local_.discard();
  follower_.clear();
}

void Turns::warn_of_standing(std::uint32_t fragment, bool was_newcomer) {
  if (replica_.lineage(fragment).standing() == Lineage::Standing::newcomer) {
    mishaps_.warnings.add(newcomer_warning());
  } else if (was_newcomer && replica_.standing() != Lineage::Standing::newcomer &&
             plan_.attachments > 0) {
    mishaps_.warnings.add(attachments_warning());
  }
}

}  // namespace moshpit
