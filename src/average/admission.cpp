#include "average/admission.hpp"

#include <algorithm>
#include <fmt/format.h>
#include <limits>
#include <utility>

#include "average/rulings.hpp"
#include "base/influence.hpp"
#include "wire/provenance_messages.hpp"

namespace moshpit {
namespace {

bool all_were_averaged(const RoundReport& report) {
  return !report.chunks.empty() && std::ranges::all_of(report.chunks, &ChunkReport::averaged);
}

TrainingWarning outlier_warning(const std::string& peer, const Excess& excess) {
  constexpr std::array subjects{"update", "parameters or their latest step",
                                "optimizer state or buffers"};
  return {"outlier " + peer,
          fmt::format("{} was left out of an averaging step, because the norm of its {} was {:.3g} "
                      "times the usual one. It continues from the last good state. Check its "
                      "learning rate, data and hardware; if this is intended, start the run with a "
                      "larger outlier factor, or 0.",
                      peer, subjects[excess.gauge], excess.times)};
}

TrainingWarning influence_warning(const std::string& peer, double times) {
  return {"influence " + peer,
          fmt::format("{} counts less in the averages, because its updates have been large for "
                      "some time, lately {:.3g} times the usual ones. That is harmless if it has "
                      "new or different data. Otherwise check its learning rate, and whether it "
                      "sums the loss where the others take the mean.",
                      peer, times)};
}

TrainingWarning settings_warning(const std::string& peer, const std::string& theirs,
                                 const std::string& ours) {
  return {"settings",
          fmt::format("{} made the same optimizer step with other settings: '{}' there, '{}' here. "
                      "All peers of a collective run need the same learning rate: compute it from "
                      "the trainer's progress, not with a scheduler that counts local batches.",
                      peer, theirs, ours)};
}

}  // namespace

Admission::Admission(const StepRequest& request, double outlier_factor)
    : submission_(*request.submission), rules_{request.what, outlier_factor} {
  review_.provenance = submission_.provenance;
  review_.provenance.weight = request.weight;
}

void Admission::introduce(AnchorNews anchors, Duration least_period,
                          std::string_view optimizer_settings) {
  Provenance& own = review_.provenance;
  own.setup = setup_of(optimizer_settings);
  own.anchors = std::move(anchors);
  if (own.tempo) own.tempo->costs = slowed_to(own.tempo->costs, least_period);
}

Bytes Admission::note() const { return encode(review_.provenance); }

// A member without a note would not come to a round for the state.
void Admission::group_formed(const Group* group, const Grid& grid, WeightedVector& vector) {
  rules_.grid_dimensions = grid.dimensions();
  auto members = group != nullptr ? provenances_in(group->notes, group->size())
                                  : std::vector{review_.provenance};
  Ruling ruling = ruling_on(std::move(members), rules_, group != nullptr ? group->self : 0);
  if (group != nullptr && std::ranges::any_of(group->notes, &Bytes::empty))
    ruling.repairs = ruling.common.saw_apart = false;
  follow(group, std::move(ruling), vector);
  if (group != nullptr && !group_for_state_) share_buffers(*group);
}

// Nobody has judged a listener, so it compares its replica itself.
bool Admission::ruled(const Group& group, Ruling ruling, WeightedVector& vector) {
  const Provenance& own = review_.provenance;
  if (group.self == ruling.members.size()) {
    const bool is_level = std::ranges::count(ruling.members, own.sketch, &Provenance::sketch) > 0;
    if (!own.has_state || !is_level || ruling.repairs) return false;
    review_.has_listened = true;
    ruling.members.push_back(own);
    ruling.verdict.members.push_back({.outlier = {}, .is_in_line = true, .gives_state = true});
  }
  ruled_samples_ = ruling.samples;
  follow(&group, std::move(ruling), vector);
  return true;
}

void Admission::follow(const Group* group, Ruling ruling, WeightedVector& vector) {
  Provenance& own = review_.provenance;
  const Provenance& common = ruling.common;
  members_ = std::move(ruling.members);
  verdict_ = std::move(ruling.verdict);
  self_ = group != nullptr ? group->self : 0;
  const MemberVerdict& verdict = verdict_.members[self_];
  for (double& weight : vector.weights) weight *= verdict.factor;
  own.weight *= verdict.factor;
  own.strikes = strikes_after(own.strikes, verdict.conduct);
  own.tempo = common.tempo;
  own.step_work = common.step_work;
  own.ends_run = common.ends_run;
  own.history = std::max(own.history, common.history);
  for (std::size_t gauge = 0; gauge < own.gauges.size(); ++gauge)
    own.gauges[gauge].usual = common.gauges[gauge].usual;
  if (rounds_ == 0) review_.most_samples = common.weight;
  review_.is_outlier = review_.is_outlier || verdict.outlier;
  review_.is_behind = !verdict.gives_state;
  group_for_state_ = ruling.repairs ? std::optional(*group) : std::nullopt;
  only_buffers_ = false;
  note_warnings(group);
  if (rules_.what != Averaged::change) return;
  // The members of a group that is in line count their work alike from here on.
  if (verdict.is_in_line) own.work = verdict_.best_work;
  own.saw_apart = common.saw_apart || std::ranges::any_of(members_, &Provenance::saw_apart);
}

// Buffers follow each peer's data, so they differ even where the replicas are equal. A round of the
// state averages them anyway, unless all members gave the same content and nothing is sent.
void Admission::share_buffers(const Group& group) {
  const bool sends_state = rules_.what == Averaged::state && group.content == 0;
  only_buffers_ = std::ranges::all_of(members_, &Provenance::is_check) && !sends_state &&
                  !submission_.buffers.empty();
  if (only_buffers_) group_for_state_ = group;
}

void Admission::exchanged(Values moments, Values buffers, Duration sending) {
  review_.moments = std::move(moments);
  review_.buffers = std::move(buffers);
  review_.sending = sending;
}

void Admission::note_warnings(const Group* group) {
  const std::string& ours = members_[self_].optimizer_settings;
  for (std::size_t i = 0; i < members_.size(); ++i) {
    const MemberVerdict& verdict = verdict_.members[i];
    const std::string& theirs = members_[i].optimizer_settings;
    const bool same_step = verdict.missed == 0 && verdict_.members[self_].missed == 0;
    const bool differs = same_step && !ours.empty() && !theirs.empty() && theirs != ours;
    const bool is_bounded = verdict.conduct == Conduct::beyond_limit && verdict.factor < 1 &&
                            is_lasting(members_[i].strikes);
    if (!differs && !verdict.outlier && !is_bounded) continue;
    const bool is_self = group == nullptr || i == self_;
    const std::string peer = is_self ? "This peer" : "Peer " + group->members[i].id.brief();
    if (verdict.outlier) review_.warnings.push_back(outlier_warning(peer, *verdict.outlier));
    if (is_bounded) review_.warnings.push_back(influence_warning(peer, verdict.update_ratio));
    if (differs) review_.warnings.push_back(settings_warning(peer, theirs, ours));
  }
}

void Admission::round_ended(const RoundReport& report) {
  // The members of a round that lost somebody may not all come to another one.
  if (report.view.count() != members_.size()) group_for_state_.reset();
  const auto mean = std::ranges::find_if(report.chunks, &ChunkReport::averaged);
  // Further rounds mix the same peers again.
  const bool meets_others = rounds_++ < rules_.grid_dimensions;
  if (rounds_ == 1) review_.own_samples = own_samples_in(report);
  if (mean == report.chunks.end()) return;
  if (meets_others) contributors_ *= static_cast<double>(mean->contributors.count());
  review_.provenance.weight = mean->mean_weight;
  review_.provenance.is_mean = true;
  become_mean(report);
}

double Admission::own_samples_in(const RoundReport& report) const {
  const double samples =
      std::max(0.0, submission_.own_samples + submission_.provenance.missed_samples) *
      verdict_.members[self_].factor;
  if (report.chunks.empty()) return submission_.counts_alone ? samples : 0;
  const auto taken = std::ranges::count_if(
      report.chunks, [this](const ChunkReport& chunk) { return chunk.contributors[self_]; });
  return taken > 0 ? samples : 0;  // the other chunks follow in later turns
}

// A mean is judged by the largest of its parts, and has the lineage of the best one.
void Admission::become_mean(const RoundReport& report) {
  Provenance& own = review_.provenance;
  const bool is_state = rules_.what == Averaged::state;
  if (is_state) own.work = work_in(report);
  if (!all_were_averaged(report)) return;
  for (std::size_t gauge = 0; gauge < own.gauges.size(); ++gauge) {
    if (!is_state && gauge != update_gauge) continue;
    Magnitude& now = own.gauges[gauge].now = {};
    for (std::size_t i = 0; i < members_.size(); ++i) {
      const Magnitude& theirs = members_[i].gauges[gauge].now;
      if (verdict_.members[i].factor > 0 && theirs.norm > now.norm) now = theirs;
    }
  }
  if (!is_state) return;
  const auto best = std::ranges::find(members_, verdict_.best_work, &Provenance::work);
  if (best != members_.end() && own.sketch) own.sketch = best->sketch;
  own.has_state = true;
  review_.is_behind = false;
}

// A member that was lost in the middle of a round is in some chunks only: the poorest chunk counts.
double Admission::work_in(const RoundReport& report) const {
  double least = std::numeric_limits<double>::max();
  for (const ChunkReport& chunk : report.chunks) {
    double most = chunk.averaged ? 0 : review_.provenance.work;
    for (std::size_t i = 0; i < members_.size(); ++i) {
      const bool counts = chunk.contributors[i] && verdict_.members[i].factor > 0;
      if (counts) most = std::max(most, members_[i].work);
    }
    least = std::min(least, most);
  }
  return least;
}

WeightedVector Admission::state_to_give(std::size_t elements) const {
  const Values& given = only_buffers_ ? submission_.buffers : submission_.state;
  if (given.empty()) return {std::vector<float>(elements), 0};
  const double weight = verdict_.members[self_].gives_state ? 1 : 0;
  const bool lacks_buffers = !submission_.change.empty() && !submission_.buffers.empty();
  if (only_buffers_ || !lacks_buffers) return {given, weight};
  const auto with_buffers = [&](std::span<float> out) {
    std::ranges::copy(submission_.buffers, std::ranges::copy(given, out.begin()).out);
  };
  return {Values::written(elements, {}, with_buffers), weight};
}

void Admission::state_averaged(const RoundReport& report, Values state) {
  if (!all_were_averaged(report)) return;
  (only_buffers_ ? review_.buffers : review_.state) = std::move(state);
  if (only_buffers_) return;
  review_.provenance.has_state = true;
  review_.provenance.work = verdict_.best_work;
  review_.is_behind = false;
}

bool Admission::has_sound_anchor() const {
  const std::optional<Excess>& outlier = verdict_.members[self_].outlier;
  return !outlier || outlier->gauge == update_gauge;
}

void Admission::anchors_merged(Values anchor, double work) {
  review_.state = std::move(anchor);
  review_.provenance.work = std::max(work, verdict_.best_work);
  review_.is_behind = false;
}

bool Admission::was_repaired() const {
  const Values& own = submission_.state;
  return !review_.state.empty() && review_.state.part(0, own.size()) != own;
}

Review Admission::review() const {
  Review review = review_;
  const Provenance& before = submission_.provenance;
  const Provenance& after = review.provenance;
  const std::optional<Excess>& outlier = verdict_.members[self_].outlier;
  const bool has_broken_replica = outlier && outlier->gauge == movement_gauge;
  review.is_ahead = before.has_state && !has_broken_replica &&
                    steps_behind(after.work, before.work, after.step_work) > 0;
  // A broken replica falls behind in work, so it cannot win when its steps look normal again.
  if (!has_broken_replica || !review.state.empty())
    review.samples = ruled_samples_.value_or(after.weight * contributors_);
  // On a larger grid, other groups may still need the state, until the next check.
  const bool all_have_it = rules_.grid_dimensions == 1 && !review.state.empty();
  const bool keeps_offering = after.brings_state && !after.is_check && !after.tempo;
  review.needs_state = (after.saw_apart || keeps_offering) && !all_have_it;
  return review;
}

}  // namespace moshpit
