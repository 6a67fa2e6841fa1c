#include "replica/history.hpp"

#include <algorithm>
#include <utility>

#include "base/fragments.hpp"
#include "base/norms.hpp"

namespace moshpit {
namespace {

// Optimizer steps. Models that part early in training soon have a ridge of high loss between them,
// so sides may be apart for as long as they had been together, within these bounds.
constexpr std::uint64_t always_merged = 200;
constexpr std::uint64_t never_merged = 2000;
constexpr std::size_t affordable_log = std::size_t{32} << 20;  // bytes
constexpr std::size_t most_results = 1024;
// A base costs a copy of the parameters, so it goes when hardly any log reaches back to it.
constexpr std::uint64_t steps_of_a_base = 256;
// A healthy peer's notes release an anchor after the steps that overlap with its own, or one later.
constexpr std::uint64_t steps_until_seldom_needed = most_steps_at_once + 2;

}  // namespace

// A quarter of the parameters' size is 7 periods of int1. More than their size would never be sent.
History::History(const RunPlan& plan)
    : capacity_(
          std::clamp<std::size_t>(affordable_log, plan.changes, plan.changes * sizeof(float))),
      parts_(plan.fragments) {}

// --- replicas ---

void History::note(RunState replica, std::optional<std::uint64_t> unproven_from) {
  if (!unproven_from || replica.step < *unproven_from) base_ = replica;
  if (unproven_from && replica.step >= *unproven_from + steps_of_a_base) base_ = {};
  if (!has_replica()) forget_results_until(replica.step);
  replica_ = std::move(replica);
  fingerprints_[replica_.step] = fingerprints_of(replica_);
}

std::vector<Values> History::seldom_needed() const {
  std::vector<Values> anchors;
  const auto add = [&](const Values& anchor, std::uint64_t step) {
    const bool is_present = std::ranges::count(replica_.more, anchor.data(), &Values::data) > 0;
    if (!is_present && replica_.step >= step + steps_until_seldom_needed) anchors.push_back(anchor);
  };
  for (std::size_t i = 0; i < parts_.size(); ++i) {
    if (i < base_.more.size()) add(base_.more[i], base_.step);
    for (const Kept& one : parts_[i].kept) add(one.anchor.values, one.anchor.step);
  }
  return anchors;
}

void History::replace(const Values& anchor, const Values& copy) {
  const auto update = [&](Values& values) {
    if (values.data() == anchor.data()) values = copy;
  };
  std::ranges::for_each(base_.more, update);
  for (Part& part : parts_) {
    for (Kept& one : part.kept) update(one.anchor.values);
  }
}

// --- results ---

void History::add_result(std::uint64_t step, Packed mean, Time now) {
  if (step <= since_ || results_.contains(step)) return;
  Logged& entry = results_[step] = {std::move(mean), now};
  for (const PackedChunk& chunk : entry.mean.chunks) entry.bytes += chunk.bytes.view().size();
  bytes_ += entry.bytes;
  while (bytes_ > capacity_ || results_.size() > most_results)
    forget_results_until(results_.begin()->first);
}

void History::forget_results_until(std::uint64_t step) {
  since_ = std::max(since_, step);
  for (; !results_.empty() && results_.begin()->first <= since_; results_.erase(results_.begin())) {
    bytes_ -= results_.begin()->second.bytes;
  }
  fingerprints_.erase(fingerprints_.begin(), fingerprints_.lower_bound(since_));
}

void History::forget_replica() {
  replica_ = {};
  since_ = bytes_ = 0;
  results_.clear();
  fingerprints_.clear();
}

Fingerprints History::fingerprints_at(std::uint64_t step) const {
  return fingerprints_.contains(step) ? fingerprints_.at(step) : Fingerprints();
}

// --- anchors that other peers may be at ---

// The fingerprints of a replay's base take too long to compute all at once.
AnchorNews History::step_begins(std::uint32_t fragment, const StepAnchor& present) {
  std::vector<Kept>& all = parts_[fragment].kept;
  if (!all.empty() && all.back().anchor.fingerprint == 0) {
    const std::uint64_t former = fingerprint_of(sketch_of(all.back().anchor.values));
    const bool is_known = former == present.fingerprint ||
                          std::ranges::count(kept(fragment), former, &StepAnchor::fingerprint) > 0;
    all.back().anchor.fingerprint = former;
    if (is_known) all.pop_back();
  }
  AnchorNews news{.settled_until = under_way_.empty() ? latest_step_ : *under_way_.begin() - 1,
                  .spoilt_step = spoilt_step_};
  for (const StepAnchor& anchor : kept(fragment)) news.kept.push_back(anchor.fingerprint);
  under_way_.insert(present.step);
  latest_step_ = present.step;
  return news;
}

std::vector<StepAnchor> History::kept(std::uint32_t fragment) const {
  std::vector<StepAnchor> anchors;
  for (const Kept& one : parts_[fragment].kept) anchors.insert(anchors.begin(), one.anchor);
  return anchors;
}

void History::name_holders(std::uint32_t fragment, std::span<StepAnchor> anchors,
                           std::span<const PeerId> members) const {
  const Part& part = parts_[fragment];
  for (StepAnchor& anchor : anchors) {
    Holders::Set holders = &anchor == anchors.data() ? part.holders : Holders::Set();
    for (const Kept& one : part.kept) {
      if (one.anchor.fingerprint == anchor.fingerprint) holders |= one.holders;
    }
    for (const PeerId& member : members) anchor.held_by.push_back(holders_.is_in(holders, member));
  }
}

void History::step_ended(std::uint32_t fragment, StepAnchor anchor,
                         std::span<const Attendee> others, bool is_spoilt) {
  under_way_.erase(anchor.step);
  const std::uint64_t position = anchor.position;
  holders_.count_step();
  Holders::Set same_anchor;
  Holders::Set same_result;
  for (const Attendee& one : others) {
    const std::size_t holder = holders_.add(one.id, anchor.step, one.is_relayed);
    same_anchor[holder] = one.had_same_anchor;
    same_result[holder] = one.has_same_result;
    hear(holder, one.news);
  }
  if (is_spoilt || holders_.lacks_recent_member(anchor.step))
    spoilt_step_ = std::max(spoilt_step_, anchor.step);
  Part& part = parts_[fragment];
  for (Kept& older : part.kept) older.holders &= ~same_anchor;
  part.kept.push_back({std::move(anchor), std::exchange(part.holders, same_result) | same_anchor,
                       same_anchor & same_result, std::exchange(part.is_lent, false)});
  give_up_old(position);
  drop_unneeded();
}

// A peer that has ended a step with everybody in its view has that step's result (R2).
void History::hear(std::size_t holder, const AnchorNews& news) {
  for (Part& part : parts_) {
    for (Kept& one : part.kept) {
      const std::uint64_t step = one.anchor.step;
      const bool has_ended_well = news.settled_until >= step && news.spoilt_step < step;
      if (has_ended_well && one.moved_on[holder]) one.holders.reset(holder);
    }
  }
}

void History::give_up_old(std::uint64_t position) {
  for (Part& part : parts_) {
    for (Kept& one : part.kept) {
      const std::uint64_t parted = one.anchor.position;
      if (position <= parted + std::clamp(parted, always_merged, never_merged)) continue;
      holders_.give_up(std::exchange(one.holders, {}), parted);
    }
  }
}

void History::lend_to(const PeerId& peer) {
  const std::size_t holder = holders_.add(peer);
  for (Part& part : parts_) {
    part.holders.set(holder);
    part.is_lent = true;
  }
}

void History::replayed() {
  for (std::size_t i = 0; i < base_.work_by_fragment.size(); ++i) {
    Part& part = parts_[i];
    const bool has_older_base = !part.kept.empty() && part.kept.back().anchor.fingerprint == 0;
    if (part.holders.none() || part.kept.size() >= AnchorNews::most_kept || has_older_base)
      continue;
    StepAnchor anchor{base_.more[i], 0, base_.work_by_fragment[i], base_.step, base_.position};
    part.kept.push_back({std::move(anchor), part.holders, {}, part.is_lent});
  }
}

void History::look_for_absent(const Holders::Links& links, Time now) {
  Holders::Set downloading;
  for (const PeerId& peer : links.downloading) downloading.set(holders_.add(peer));
  const Holders::Set expected = ~holders_.overdue(links, parts_.size(), now);
  const auto update = [&](auto& one) {
    if (one.is_lent) one.holders |= downloading;
    one.holders &= expected;
  };
  for (Part& part : parts_) {
    update(part);
    std::ranges::for_each(part.kept, update);
  }
  drop_unneeded();
}

// Where there are too many, those go first whose holders have closed their links, and then the
// oldest of those with the fewest holders.
void History::drop_unneeded() {
  const auto holders_of = [](const Kept& one) { return one.holders.count(); };
  const auto is_awaited = [&](const Kept& one) {
    return (one.holders & holders_.may_return()).any();
  };
  for (Part& part : parts_) {
    std::erase_if(part.kept, [](const Kept& one) { return one.holders.none(); });
    if (part.kept.size() <= AnchorNews::most_kept) continue;
    auto dropped = std::ranges::find_if_not(part.kept, is_awaited);
    if (dropped == part.kept.end()) {
      dropped = std::ranges::min_element(part.kept.begin(), part.kept.end() - 1, {}, holders_of);
    }
    holders_.give_up(dropped->holders, dropped->anchor.position);
    part.kept.erase(dropped);
  }
  Holders::Set all;
  for (const Part& part : parts_) {
    all |= part.holders;
    for (const Kept& one : part.kept) all |= one.holders;
  }
  holders_.keep_only(all);
}

void History::forget_anchors() {
  for (Part& part : parts_) part = {};
  drop_unneeded();
}

}  // namespace moshpit
