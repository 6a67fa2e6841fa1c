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

// A side keeps few anchors, so this peer's record of who has had one counts too. That takes most
// of the side, because single peers may have left the anchor by a download.
bool is_in_larger_side(std::span<const Provenance> members, const StepAnchor& present,
                       const StepAnchor& anchor) {
  int majority = 0;
  for (std::size_t i = 0; i < members.size(); ++i) {
    const std::uint64_t side = fingerprint_of(members[i]);
    const bool is_larger =
        std::pair(members[i].work, side) > std::pair(present.work, present.fingerprint);
    if (side == present.fingerprint || !is_larger) continue;
    if (has_anchor(members[i], anchor.fingerprint)) return true;
    majority += i < anchor.held_by.size() && anchor.held_by[i] ? 1 : -1;
  }
  return majority > 0;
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
  const auto since = std::find_if(own.begin(), base,
                                  std::bind_front(is_in_larger_side, members, std::cref(present)));
  const double work = std::max(present.work - since->work, least_work);
  // Whoever lacks the base, or is still at it, cannot tell its age.
  const bool is_long = !have_all || base == own.begin() ||
                       present.step > base->step + most_periods_in_int4 * fragments;
  return MergeTerms{*base, work / static_cast<double>(side), is_long ? Codec::int8 : Codec::int4,
                    true, handed_on};
}

}  // namespace moshpit
