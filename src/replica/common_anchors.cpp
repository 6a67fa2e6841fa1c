#include "replica/common_anchors.hpp"

#include <algorithm>
#include <chrono>
#include <functional>
#include <utility>

#include "base/hash.hpp"

namespace moshpit {
namespace {

// Optimizer steps. Models that part early in training soon have a ridge of high loss between them,
// so sides may be apart for as long as they had been together, within these bounds.
constexpr std::uint64_t always_merged = 200;
constexpr std::uint64_t never_merged = 2000;
// A link takes up to this long to show that it has fallen silent.
constexpr Duration absence_allowed = std::chrono::seconds(15);
constexpr std::uint64_t periods_allowed = 2;
// Nothing sends a merge's rounding error later, so a long difference gets more bits. Sending then
// takes at most half of the time apart.
constexpr std::uint64_t most_periods_in_int4 = 16;
// A side that has done nothing still has a weight, in case all are like that.
constexpr double least_work = 1e-6;
constexpr std::size_t most_given_up = 256;
// After the last common one: three are under way, and a fourth may have been called.
constexpr std::uint64_t steps_in_doubt = 4;

bool has_anchor(const Provenance& member, std::uint64_t fingerprint) {
  return member.has_state && member.tempo &&
         (fingerprint_of(member) == fingerprint ||
          std::ranges::count(member.anchors.kept, fingerprint) > 0);
}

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

std::uint64_t fingerprint_of(const Sketch& sketch) {
  return checksum(std::as_bytes(std::span(sketch)));
}

std::uint64_t fingerprint_of(const Provenance& member) {
  return member.sketch ? fingerprint_of(*member.sketch) : 0;
}

AnchorNews CommonAnchors::step_begins(std::uint64_t step, std::uint32_t fragment) {
  AnchorNews news{.settled_until = under_way_.empty() ? latest_step_ : *under_way_.begin() - 1,
                  .spoilt_step = spoilt_step_};
  for (const StepAnchor& anchor : kept(fragment)) news.kept.push_back(anchor.fingerprint);
  under_way_.insert(step);
  latest_step_ = step;
  return news;
}

std::vector<StepAnchor> CommonAnchors::kept(std::uint32_t fragment) const {
  std::vector<StepAnchor> anchors;
  for (const Kept& one : parts_[fragment].kept) anchors.insert(anchors.begin(), one.anchor);
  return anchors;
}

void CommonAnchors::step_ended(std::uint32_t fragment, StepAnchor anchor,
                               std::span<const Attendee> others, bool is_spoilt) {
  under_way_.erase(anchor.step);
  const std::uint64_t position = anchor.position;
  for (auto& [peer, holder] : holders_) ++holder.missed;
  for (const Attendee& one : others) hear(one, anchor.step);
  if (is_spoilt || lacks_recent_member(anchor.step))
    spoilt_step_ = std::max(spoilt_step_, anchor.step);
  keep(parts_[fragment], std::move(anchor), others);
  give_up_old(position);
  drop_unneeded();
}

// That one may have counted this peer into a group of which this peer has never heard.
bool CommonAnchors::lacks_recent_member(std::uint64_t step) const {
  return std::ranges::any_of(holders_, [step](const auto& one) {
    const std::uint64_t attended = one.second.attended;
    return attended > 0 && attended < step && step <= attended + steps_in_doubt;
  });
}

// A peer that has ended a step with everybody in its view has that step's result (R2).
void CommonAnchors::hear(const Attendee& attendee, std::uint64_t attended) {
  holders_[attendee.id] = {.is_relayed = attendee.is_relayed, .attended = attended};
  for (Part& part : parts_) {
    for (Kept& one : part.kept) {
      const std::uint64_t step = one.anchor.step;
      const bool has_ended_well =
          attendee.news.settled_until >= step && attendee.news.spoilt_step < step;
      if (has_ended_well && one.moved_on.contains(attendee.id)) one.holders.erase(attendee.id);
    }
  }
}

void CommonAnchors::keep(Part& part, StepAnchor anchor, std::span<const Attendee> others) {
  Kept newest{
      std::move(anchor), std::exchange(part.holders, {}), {}, std::exchange(part.is_lent, false)};
  for (const Attendee& one : others) {
    if (one.has_same_result) part.holders.insert(one.id);
    if (!one.had_same_anchor) continue;
    newest.holders.insert(one.id);
    if (one.has_same_result) newest.moved_on.insert(one.id);
    for (Kept& older : part.kept) older.holders.erase(one.id);
  }
  part.kept.push_back(std::move(newest));
}

void CommonAnchors::give_up_old(std::uint64_t position) {
  for (Part& part : parts_) {
    for (Kept& one : part.kept) {
      const std::uint64_t parted = one.anchor.position;
      if (position <= parted + std::clamp(parted, always_merged, never_merged)) continue;
      give_up(one);
    }
  }
}

void CommonAnchors::give_up(Kept& kept) {
  for (const PeerId& peer : std::exchange(kept.holders, {})) {
    if (holders_[peer].is_cut_off && given_up_.size() < most_given_up)
      given_up_.emplace(peer, kept.anchor.position);
  }
}

void CommonAnchors::lend_to(const PeerId& peer) {
  holders_[peer] = {};
  for (Part& part : parts_) {
    part.holders.insert(peer);
    part.is_lent = true;
  }
}

void CommonAnchors::add_downloading(const PeerId& peer) {
  holders_[peer] = {};
  for (Part& part : parts_) {
    if (part.is_lent) part.holders.insert(peer);
    for (Kept& one : part.kept) {
      if (one.is_lent) one.holders.insert(peer);
    }
  }
}

void CommonAnchors::replayed_from(std::uint32_t fragment, StepAnchor anchor) {
  Part& part = parts_[fragment];
  const auto is_the_same = [&](const Kept& one) {
    return one.anchor.fingerprint == anchor.fingerprint;
  };
  if (part.holders.empty() || part.kept.size() >= AnchorNews::most_kept ||
      std::ranges::any_of(part.kept, is_the_same))
    return;
  part.kept.push_back({std::move(anchor), part.holders, {}, part.is_lent});
}

void CommonAnchors::replace(const Values& anchor, const Values& copy) {
  for (Part& part : parts_) {
    for (Kept& one : part.kept) {
      if (one.anchor.values.data() == anchor.data()) one.anchor.values = copy;
    }
  }
}

void CommonAnchors::look_for_absent(const Links& links, Time now) {
  for (const PeerId& peer : links.downloading) add_downloading(peer);
  for (auto& [peer, holder] : holders_) {
    // Whoever closed its link before this peer lost its own line is dead.
    const bool seems_cut_off = links.silent.contains(peer) ||
                               (holder.is_linked && (holder.is_relayed || links.has_no_line));
    holder.is_linked = links.linked.contains(peer);
    holder.is_cut_off = !holder.is_linked && (holder.is_cut_off || seems_cut_off);
    if (holder.is_cut_off) holder.missed = 0;
    if (holder.missed <= 1) holder.missing_since = now;
    const bool is_overdue = holder.missed > periods_allowed * parts_.size() &&
                            now - holder.missing_since > absence_allowed;
    if (is_overdue) forget(peer);
  }
  drop_unneeded();
}

void CommonAnchors::forget(const PeerId& peer) {
  for (Part& part : parts_) {
    part.holders.erase(peer);
    for (Kept& one : part.kept) one.holders.erase(peer);
  }
}

// Where there are too many, those go first whose holders have closed their links, and then the
// oldest of those with the fewest holders.
void CommonAnchors::drop_unneeded() {
  const auto may_return = [this](const PeerId& peer) {
    return holders_[peer].is_linked || holders_[peer].is_cut_off;
  };
  const auto holders_of = [](const Kept& one) { return one.holders.size(); };
  const auto is_awaited = [&](const Kept& one) {
    return std::ranges::any_of(one.holders, may_return);
  };
  for (Part& part : parts_) {
    std::erase_if(part.kept, [](const Kept& one) { return one.holders.empty(); });
    if (part.kept.size() <= AnchorNews::most_kept) continue;
    auto dropped = std::ranges::find_if_not(part.kept, is_awaited);
    if (dropped == part.kept.end()) {
      dropped = std::ranges::min_element(part.kept.begin(), part.kept.end() - 1, {}, holders_of);
    }
    give_up(*dropped);
    part.kept.erase(dropped);
  }
  std::erase_if(holders_, [this](const auto& one) { return !keeps_any_for(one.first); });
}

void CommonAnchors::clear() {
  for (Part& part : parts_) part = {};
  holders_.clear();
}

bool CommonAnchors::keeps_any_for(const PeerId& peer) const {
  const auto is_held = [&](const Kept& one) { return one.holders.contains(peer); };
  return std::ranges::any_of(parts_, [&](const Part& part) {
    return part.holders.contains(peer) || std::ranges::any_of(part.kept, is_held);
  });
}

std::map<PeerId, std::uint64_t> CommonAnchors::take_given_up(std::span<const PeerId> peers) {
  std::map<PeerId, std::uint64_t> taken;
  for (const PeerId& peer : peers) taken.insert(given_up_.extract(peer));
  return taken;
}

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
