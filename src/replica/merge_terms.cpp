#include "replica/merge_terms.hpp"

#include <algorithm>
#include <functional>
#include <set>
#include <utility>

namespace moshpit {
namespace {

// Nothing sends a merge's rounding error later, so a long difference gets more bits. Sending then
// takes at most half of the time apart.
constexpr std::uint64_t most_periods_in_int4 = 16;
// A side that has done nothing still has a weight, in case all are like that.
constexpr double least_work = 1e-6;

// Whether each member that lacks this anchor has the present one of a member that has it. If one of
// two sides is still at that anchor, a repair loses no work.
bool have_all_sides(std::span<const Provenance> members, std::uint64_t fingerprint) {
  std::set<std::uint64_t> sides;
  for (const Provenance& member : members) {
    if (has_anchor(member, fingerprint)) sides.insert(fingerprint_of(member));
  }
  if (sides.contains(fingerprint) && sides.size() <= 2) return false;
  return std::ranges::all_of(members, [&](const Provenance& one) {
    return one.has_state && one.tempo && sides.contains(fingerprint_of(one));
  });
}

std::vector<std::size_t> giver_and_takers(std::span<const Provenance> members, std::uint64_t base) {
  const auto has_base = [base](const Provenance& one) { return has_anchor(one, base); };
  const auto giver = std::ranges::find_if(members, has_base) - members.begin();
  std::vector all{static_cast<std::size_t>(giver)};
  for (std::size_t i = 0; i < members.size(); ++i) {
    if (!has_base(members[i])) all.push_back(i);
  }
  return all.size() > 1 ? all : std::vector<std::size_t>();
}

// Each member lists its anchors newest first.
std::optional<std::uint64_t> newest_anchor(std::span<const Provenance> members,
                                           const std::function<bool(std::uint64_t)>& suits) {
  for (const Provenance& member : members) {
    if (suits(fingerprint_of(member))) return fingerprint_of(member);
    const auto kept = std::ranges::find_if(member.anchors.kept, suits);
    if (kept != member.anchors.kept.end()) return *kept;
  }
  return std::nullopt;
}

}  // namespace

// A side weighs as much as it has trained since. Its members share that weight. Work that two
// sides have in common, as when only a part of one has merged before, counts for the larger one.
std::optional<MergeTerms> merge_terms(std::span<const Provenance> members,
                                      std::span<const StepAnchor> own, std::uint32_t fragments) {
  if (own.empty()) return std::nullopt;
  auto common = newest_anchor(members, [&](std::uint64_t fingerprint) {
    return std::ranges::all_of(members, [&](auto& one) { return has_anchor(one, fingerprint); });
  });
  const bool have_all = common.has_value();
  if (!have_all) common = newest_anchor(members, std::bind_front(have_all_sides, members));
  if (!common) return std::nullopt;
  const StepAnchor& present = own.front();
  const auto base = std::ranges::find(own, *common, &StepAnchor::fingerprint);
  const std::vector<std::size_t> handed_on = giver_and_takers(members, *common);
  if (base == own.end()) return MergeTerms{present, 0, Codec::int8, false, handed_on};
  const auto side = std::ranges::count_if(members, [&](const Provenance& one) {
    return fingerprint_of(one) == present.fingerprint && has_anchor(one, *common);
  });
  const auto is_in_larger_side = [&](const StepAnchor& anchor) {
    return std::ranges::any_of(members, [&](const Provenance& one) {
      return std::pair(one.work, fingerprint_of(one)) >
                 std::pair(present.work, present.fingerprint) &&
             fingerprint_of(one) != present.fingerprint && has_anchor(one, anchor.fingerprint);
    });
  };
  const auto since = std::find_if(own.begin(), base, is_in_larger_side);
  const double work = std::max(present.work - since->work, least_work);
  // Whoever lacks the base, or is still at it, cannot tell its age.
  const bool is_long = !have_all || base == own.begin() ||
                       present.step > base->step + most_periods_in_int4 * fragments;
  return MergeTerms{*base, work / static_cast<double>(side), is_long ? Codec::int8 : Codec::int4,
                    true, handed_on};
}

}  // namespace moshpit
