#include "average/rulings.hpp"

#include <algorithm>
#include <utility>

#include "base/codec_traits.hpp"
#include "base/influence.hpp"
#include "wire/provenance_messages.hpp"

namespace moshpit {
namespace {

std::optional<Tempo> common_tempo(const std::vector<Provenance>& members) {
  std::optional<Tempo> common;
  std::size_t editors = 0;
  std::size_t drifters = 0;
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
    drifters += member.tempo->drifts ? 1 : 0;
    common->drifts = 4 * drifters >= members.size();
  }
  return common;
}

// With the lower median, a peer with easy data would make long steps with little weight.
float usual_moment_scale(const std::vector<Provenance>& members) {
  std::vector<float> scales;
  for (const Provenance& one : members) {
    if (one.tempo && one.tempo->moment_scale > 0) scales.push_back(one.tempo->moment_scale);
  }
  std::ranges::sort(scales);
  return scales.empty() ? 0 : scales[scales.size() / 2];
}

// Comes after the samples are counted, which it must not change.
void grant_emphasis(std::vector<Provenance>& members, GroupVerdict& verdict) {
  for (std::size_t i = 0; i < members.size(); ++i) {
    const double emphasis = emphasis_of(members, i, verdict.members[i].update_ratio);
    members[i].weight *= emphasis;
    verdict.members[i].norm_limit /= std::max(1.0, emphasis);
  }
}

float largest_batch(const std::vector<Provenance>& members, const GroupVerdict& verdict) {
  double largest = 0;
  for (std::size_t i = 0; i < members.size(); ++i) {
    const double batch = members[i].tempo ? members[i].tempo->batch : 0;
    largest = std::max(largest, batch * verdict.members[i].batch_share);
  }
  return static_cast<float>(largest);
}

Stride common_stride(const std::vector<Provenance>& members, const GroupVerdict& verdict) {
  const auto weight_of = [&](std::size_t i) {
    return members[i].weight * verdict.members[i].factor;
  };
  double total = 0;
  for (std::size_t i = 0; i < members.size(); ++i) total += weight_of(i);
  std::vector<MemberStride> strides;
  for (std::size_t i = 0; i < members.size(); ++i) {
    const std::optional<Tempo>& tempo = members[i].tempo;
    if (!tempo || weight_of(i) <= 0) continue;
    Stride stride = tempo->stride;
    // Or the gain would make up for the weight that the member has lost.
    stride.fastest_length *= static_cast<float>(verdict.members[i].update_share);
    strides.push_back({stride, weight_of(i) / total});
  }
  return stride_of_group(strides);
}

void add_sound_member(const Provenance& member, const MemberVerdict& verdict, Ruling& ruling) {
  Provenance& common = ruling.common;
  common.history = std::max(common.history, member.history + 1);
  common.weight = std::max(common.weight, member.weight * verdict.factor);
  ruling.samples += std::max(0.0, member.weight + member.missed_samples) * verdict.factor;
  for (std::size_t gauge = 0; gauge < common.gauges.size() && verdict.factor > 0; ++gauge) {
    Magnitude& largest = common.gauges[gauge].now;
    largest = std::ranges::max(largest, member.gauges[gauge].now, {}, &Magnitude::norm);
  }
}

// A check finds any difference, and other steps one that rounding does not explain.
void compare_all_replicas(Ruling& ruling) {
  const std::vector<Provenance>& members = ruling.members;
  const bool all_agree = std::ranges::all_of(ruling.verdict.members, &MemberVerdict::is_in_line);
  const bool are_equal =
      std::ranges::count(members, members[0].sketch, &Provenance::sketch) == std::ssize(members);
  ruling.common.saw_apart = !all_agree;
  if (members.size() == 1 || (all_agree && (are_equal || !ruling.common.is_check))) return;
  for (std::size_t i = 0; i < members.size(); ++i) {
    const bool has_it_at_hand = members[i].brings_state || members[i].tempo;
    if (has_it_at_hand && ruling.verdict.members[i].gives_state) ruling.repairs = true;
  }
}

}  // namespace

std::vector<Provenance> provenances_in(std::span<const Bytes> notes, std::size_t members) {
  Provenance unknown;
  unknown.has_state = false;
  std::vector<Provenance> all(members, unknown);
  for (std::size_t i = 0; i < notes.size(); ++i)
    all[i] = decode_provenance(notes[i]).value_or(unknown);
  return all;
}

Ruling ruling_on(std::vector<Provenance> members, const VerdictRules& rules, std::size_t self) {
  const GroupVerdict verdict = verdict_on(members, rules);
  Ruling ruling{{}, verdict, {}};
  Provenance& common = ruling.common;
  common.work = verdict.best_work;
  common.step_work = verdict.step_work;
  common.ends_run = std::ranges::any_of(members, &Provenance::ends_run);
  common.is_check = std::ranges::all_of(members, &Provenance::is_check);
  for (std::size_t gauge = 0; gauge < common.gauges.size(); ++gauge)
    common.gauges[gauge].usual = usual_after(members, verdict, self, gauge, rules.outlier_factor);
  for (std::size_t i = 0; i < members.size(); ++i) {
    if (!verdict.members[i].outlier) add_sound_member(members[i], verdict.members[i], ruling);
  }
  grant_emphasis(members, ruling.verdict);
  common.tempo = common_tempo(members);
  if (common.tempo) {
    common.tempo->batch = largest_batch(members, verdict);
    common.tempo->stride = common_stride(members, verdict);
    common.tempo->moment_scale = usual_moment_scale(members);
  }
  ruling.members = std::move(members);
  if (rules.what == Averaged::change) compare_all_replicas(ruling);
  return ruling;
}

}  // namespace moshpit
