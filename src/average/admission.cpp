#include "average/admission.hpp"

#include <algorithm>
#include <fmt/format.h>
#include <limits>
#include <set>
#include <utility>

#include "average/proximity.hpp"
#include "average/slow_members.hpp"
#include "base/codec_traits.hpp"
#include "base/hash.hpp"
#include "wire/provenance_messages.hpp"

namespace moshpit {
namespace {

// In steps. The groups of a grid round equal means differently now and then, which is not worth the
// bytes of a whole state.
constexpr double harmless_drift = 0.5;

// A member that says nothing readable, as one that calls Peer::average() itself, is no measure for
// the others.
std::vector<Provenance> provenances_in(const Group& group) {
  Provenance unknown;
  unknown.has_state = false;
  std::vector<Provenance> members(group.size(), unknown);
  for (std::size_t i = 0; i < group.notes.size(); ++i) {
    members[i] = decode_provenance(group.notes[i]).value_or(unknown);
  }
  return members;
}

// Only from the notes, which all members have byte for byte.
std::optional<Tempo> common_tempo(const std::vector<Provenance>& members) {
  std::optional<Tempo> common;
  std::size_t editors = 0;
  for (const Provenance& member : members) {
    if (!member.tempo) continue;
    if (!common) common = member.tempo;
    common->costs = combined(common->costs, member.tempo->costs);
    common->costs.has_company = common->costs.has_company || members.size() > 1;
    common->codec = std::ranges::min(common->codec, member.tempo->codec, {}, bits_per_value);
    common->position = std::max(common->position, member.tempo->position);
    common->moments = std::max(common->moments, member.tempo->moments);
    common->lacks_moments = common->lacks_moments || member.tempo->lacks_moments;
    common->delays_moments = common->delays_moments || member.tempo->delays_moments;
    common->lacks_batch = common->lacks_batch || member.tempo->lacks_batch;
    common->all_end = common->all_end && member.tempo->all_end;
    editors += member.tempo->is_edited ? 1 : 0;
    common->is_edited = 2 * editors > members.size();
  }
  return common;
}

float largest_batch(const std::vector<Provenance>& members, const GroupVerdict& verdict) {
  double largest = 0;
  for (std::size_t i = 0; i < members.size(); ++i) {
    const double batch = members[i].tempo ? members[i].tempo->batch : 0;
    largest = std::max(largest, batch * verdict.members[i].batch_share);
  }
  return static_cast<float>(largest);
}

// What the owners of the chunks let each member put in, whatever it sends.
std::vector<InfluenceBound> bounds_of(const std::vector<Provenance>& members,
                                      const GroupVerdict& verdict) {
  // The norm of packed values is an estimate, and a follower's work may be mixed into them.
  constexpr double margin = 2;
  std::vector<InfluenceBound> bounds;
  bounds.reserve(members.size());
  for (std::size_t i = 0; i < members.size(); ++i) {
    const MemberVerdict& one = verdict.members[i];
    const double weight = members[i].weight * one.factor;
    bounds.push_back({weight, margin * one.norm_limit * weight / one.update_share});
  }
  return bounds;
}

Stride common_stride(const std::vector<Provenance>& members, const GroupVerdict& verdict) {
  const auto weight_of = [&](std::size_t i) {
    return members[i].weight * verdict.members[i].factor;
  };
  double total = 0;
  for (std::size_t i = 0; i < members.size(); ++i) total += weight_of(i);
  Stride common;
  for (std::size_t i = 0; i < members.size(); ++i) {
    const std::optional<Tempo>& tempo = members[i].tempo;
    if (tempo && weight_of(i) > 0) common.add(tempo->stride, weight_of(i) / total);
  }
  return common;
}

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
          fmt::format("{} counts less in the averages, because its updates have been too large for "
                      "some time, lately {:.3g} times the usual ones. Check its learning rate, and "
                      "whether it sums the loss where the others take the mean.",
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

Admission::Admission(const StepRequest& request, double outlier_factor, double weight_limit)
    : submission_(*request.submission),
      rules_{request.what, outlier_factor},
      weight_limit_(weight_limit),
      own_weight_(request.weight) {
  review_.provenance = submission_.provenance;
  review_.provenance.weight = request.weight;
}

void Admission::introduce(AnchorNews anchors, Neighbors neighbors, Duration least_period,
                          std::string_view optimizer_settings) {
  Provenance& own = review_.provenance;
  if (!optimizer_settings.empty())
    own.setup = static_cast<std::uint16_t>(checksum(as_bytes(optimizer_settings)) | 1U);
  own.anchors = std::move(anchors);
  own.neighbors = std::move(neighbors);
  if (own.tempo) own.tempo->costs = slowed_to(own.tempo->costs, least_period);
}

Bytes Admission::note() const { return encode(review_.provenance); }

void Admission::group_formed(const Group* group, const Grid& grid, WeightedVector& vector) {
  Provenance& own = review_.provenance;
  members_ = group != nullptr ? provenances_in(*group) : std::vector{own};
  self_ = group != nullptr ? group->self : 0;
  rules_.grid_dimensions = grid.dimensions();
  verdict_ = verdict_on(members_, rules_);
  const MemberVerdict& verdict = verdict_.members[self_];
  for (double& weight : vector.weights) weight *= verdict.factor;
  own.weight *= verdict.factor;
  own.strikes = strikes_after(own.strikes, verdict.conduct);
  const bool is_bounded = rounds_ == 0 && !submission_.change.empty();
  vector.bounds = is_bounded ? bounds_of(members_, verdict_) : std::vector<InfluenceBound>();
  follow_tempo(group, vector);
  own.step_work = verdict_.step_work;
  own.ends_run = std::ranges::any_of(members_, &Provenance::ends_run);
  for (std::size_t gauge = 0; gauge < own.gauges.size(); ++gauge) {
    own.gauges[gauge].usual = usual_after(members_, verdict_, self_, gauge, rules_.outlier_factor);
  }
  for (std::size_t i = 0; i < members_.size(); ++i) {
    if (!verdict_.members[i].outlier) own.history = std::max(own.history, members_[i].history + 1);
  }
  for (std::size_t i = 0; i < members_.size() && rounds_ == 0; ++i) {
    review_.most_samples =
        std::max(review_.most_samples, members_[i].weight * verdict_.members[i].factor);
  }
  review_.is_outlier = review_.is_outlier || verdict.outlier;
  review_.is_behind = !verdict.gives_state;
  group_for_state_.reset();
  only_buffers_ = false;
  if (rules_.what == Averaged::change) compare_replicas(group);
  if (group != nullptr && !group_for_state_) share_buffers(*group);
  share_moments(group);
  find_sites(group);
  note_warnings(group);
}

// The groups of a grid must make equal means of equal contributions, which deputies would not.
void Admission::find_sites(const Group* group) {
  sites_.clear();
  if (group == nullptr || rules_.grid_dimensions > 1) return;
  std::vector<PeerId> ids;
  std::vector<Neighbors> neighbors;
  for (std::size_t i = 0; i < members_.size(); ++i) {
    ids.push_back(group->members[i].id);
    neighbors.push_back(members_[i].neighbors);
  }
  sites_ = sites_of(ids, neighbors);
  if (group_for_state_) group_for_state_->sites = sites_;
  if (group_for_moments_) group_for_moments_->sites = sites_;
}

void Admission::follow_tempo(const Group* group, WeightedVector& vector) {
  std::optional<Tempo>& tempo = review_.provenance.tempo = common_tempo(members_);
  if (tempo) tempo->batch = largest_batch(members_, verdict_);
  if (submission_.change.empty()) return;
  share_weight_by_digit(group, vector);
  if (!tempo) return;
  tempo->stride = common_stride(members_, verdict_);
  is_narrowest_ = group != nullptr && has_least_bandwidth(*group);
}

// Each group of the next round must get the same weight from this one, however many of its members
// go there.
void Admission::share_weight_by_digit(const Group* group, WeightedVector& vector) {
  const double factor = members_per_digit_ / with_own_digit_;
  for (double& weight : vector.weights) weight = std::min(weight * factor, weight_limit_);
  if (rounds_ < rules_.grid_dimensions)
    contributors_ = std::max(1.0, contributors_ / members_per_digit_);
  members_per_digit_ = with_own_digit_ = 1;
  if (group == nullptr || rules_.grid_dimensions == 1) return;
  const std::set<std::uint32_t> distinct(group->digits.begin(), group->digits.end());
  members_per_digit_ = static_cast<double>(group->size()) / static_cast<double>(distinct.size());
  with_own_digit_ = static_cast<double>(std::ranges::count(group->digits, group->digits[self_]));
}

std::optional<Codec> Admission::codec() const {
  const std::optional<Tempo>& tempo = review_.provenance.tempo;
  return tempo && submission_.provenance.tempo ? std::optional(tempo->codec) : std::nullopt;
}

// The members of a group that is in line count their work alike from here on.
void Admission::compare_replicas(const Group* group) {
  Provenance& own = review_.provenance;
  if (verdict_.members[self_].is_in_line) own.work = verdict_.best_work;
  // A member without a note would not come to a round for the state.
  const bool all_take_part = group == nullptr || std::ranges::none_of(group->notes, &Bytes::empty);
  const bool all_agree =
      !all_take_part || std::ranges::all_of(verdict_.members, &MemberVerdict::is_in_line);
  own.saw_apart = !all_agree || std::ranges::any_of(members_, &Provenance::saw_apart);
  if (own.tempo) own.brings_state = std::ranges::any_of(members_, &Provenance::brings_state);
  if (group == nullptr || !all_take_part || !is_repair_due(all_agree)) return;
  for (std::size_t i = 0; i < members_.size(); ++i) {
    const bool has_it_at_hand = members_[i].brings_state || members_[i].tempo;
    if (has_it_at_hand && verdict_.members[i].gives_state) group_for_state_ = *group;
  }
}

// In auto mode, all last groups of a grid average the state in the same step, after a request that
// has spread through its rounds. One that did so alone would miss steps, and need the state again.
bool Admission::is_repair_due(bool all_agree) const {
  const Provenance& own = review_.provenance;
  const auto is_equal = [this](const Provenance& one) { return one.sketch == members_[0].sketch; };
  const bool are_equal = all_agree && std::ranges::all_of(members_, is_equal);
  if (!own.tempo || rules_.grid_dimensions == 1) return is_common_check() ? !are_equal : !all_agree;
  return own.brings_state &&
         (!is_common_check() || own.saw_apart || verdict_.drift > harmless_drift);
}

bool Admission::is_common_check() const {
  return std::ranges::all_of(members_, &Provenance::is_check);
}

// Buffers follow each peer's data, so they differ even where the replicas are equal. A round of the
// state averages them anyway, unless all members gave the same content and nothing is sent.
void Admission::share_buffers(const Group& group) {
  const bool sends_state = rules_.what == Averaged::state && group.content == 0;
  only_buffers_ = is_common_check() && !sends_state && !submission_.buffers.empty();
  if (only_buffers_) group_for_state_ = group;
}

// All members must come to that round, and so must have understood the notes.
void Admission::share_moments(const Group* group) {
  const std::optional<Tempo>& tempo = review_.provenance.tempo;
  const bool is_due = group != nullptr && tempo && tempo->moments > 0 && !tempo->delays_moments &&
                      std::ranges::all_of(members_, [](auto& one) { return !!one.tempo; });
  group_for_moments_ = is_due ? std::optional(*group) : std::nullopt;
}

// A summary is at most a little longer than the parameters, whatever a member claims.
WeightedVector Admission::moments_to_give(std::size_t parameters) const {
  const std::size_t length =
      std::min<std::size_t>(review_.provenance.tempo.value_or(Tempo()).moments, 2 * parameters);
  if (submission_.moments.size() != length) return {std::vector<float>(length), 0};
  return {submission_.moments, review_.is_outlier ? 0 : own_weight_};
}

void Admission::moments_averaged(const RoundReport& report, Values moments) {
  if (all_were_averaged(report)) review_.moments = std::move(moments);
}

void Admission::note_warnings(const Group* group) {
  const std::string& ours = members_[self_].optimizer_settings;
  for (std::size_t i = 0; i < members_.size(); ++i) {
    const MemberVerdict& verdict = verdict_.members[i];
    const std::string& theirs = members_[i].optimizer_settings;
    const bool same_step = verdict.missed == 0 && verdict_.members[self_].missed == 0;
    const bool differs = same_step && !ours.empty() && !theirs.empty() && theirs != ours;
    const bool is_bounded =
        verdict.conduct == Conduct::beyond_limit && is_lasting(members_[i].strikes);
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
  if (report.view.count() != members_.size()) group_for_state_ = group_for_moments_ = std::nullopt;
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
  const double samples = submission_.own_samples * verdict_.members[self_].factor;
  if (report.chunks.empty()) return samples;
  const auto taken = std::ranges::count_if(
      report.chunks, [this](const ChunkReport& chunk) { return chunk.contributors[self_]; });
  return samples * static_cast<double>(taken) / static_cast<double>(report.chunks.size());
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
  if (!has_broken_replica || !review.state.empty()) review.samples = after.weight * contributors_;
  // On a larger grid, other groups may still need the state, until the next check. In auto mode
  // they have got it in this step too.
  const bool all_have_it = (rules_.grid_dimensions == 1 || after.tempo) && !review.state.empty();
  const bool keeps_offering = after.brings_state && !after.is_check && !after.tempo;
  review.needs_state = (after.saw_apart || keeps_offering) && !all_have_it;
  return review;
}

}  // namespace moshpit
