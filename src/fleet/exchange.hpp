// Exchange: the packed changes of one step, from its call to its seal, at one member. Pure.
//
// An owner takes the mean of the contributions that come in time, and sends it to all. The leader
// seals the results that reach it in time. A member ends the step with exactly those, and fetches
// any that it lacks. So nobody waits long for anybody, and all anchors stay equal.
//
// Invariants: a chunk has one owner in a call, which makes one result. A member takes one seal.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <set>
#include <span>
#include <utility>
#include <vector>

#include "fleet/collector.hpp"
#include "fleet/lineup.hpp"
#include "fleet/upload.hpp"

namespace moshpit {

class Exchange {
 public:
  struct Lags {
    RecentLags of_site;
    RecentLags of_contributions;
    RecentLags of_results;
  };

  // The lags outlive it. `upload`: this member's, if it attends.
  Exchange(Lineup lineup, StepValues values, std::optional<Upload> upload, Lags& lags,
           std::size_t part_size, Time now);

  void hear(const PeerId& from, const StepPart& part, Time now);
  void hear(const PeerId& from, const Fetch& fetch);
  void hear(const Seal& seal);
  // Nothing more will come from this peer.
  void excuse(const PeerId& peer, Time now);
  // A message of this member was still arriving then.
  void progress(std::uint16_t member, Time at);
  // Makes some of the means that are ready, but not so many that the links fall silent.
  void work(Time now);
  // Also gives up on stragglers. Due at deadline().
  void tick(Time now);
  Time deadline() const;
  // A much later step is complete, so what this one lacks was lost with a link.
  void overtaken(Time now);
  void fail() { has_failed_ = !is_complete(); }
  Letters take_letters() { return std::exchange(letters_, {}); }

  // For the leader, once it is to wait no longer.
  std::optional<Seal> seal_if_due(Time now) const;
  // Leaves out all chunks.
  Seal empty_seal() const;
  const std::optional<Seal>& seal() const { return seal_; }
  bool is_complete() const { return seal_ && missing_ == 0 && !has_failed_; }
  bool is_over() const { return has_failed_ || is_complete(); }

  const Lineup& lineup() const { return lineup_; }
  const StepValues& values() const { return values_; }
  Upload* upload() { return upload_ ? &*upload_ : nullptr; }
  // The members that it needs links to.
  std::vector<std::uint16_t> partners() const;
  // By chunk. Requires: is_complete().
  std::span<const ChunkTerm> results() const { return results_; }
  // By chunk of the change: whether the sealed mean has this member's values. A result that has not
  // come is taken to have them, because work must not count twice. Empty without a seal.
  std::vector<bool> counted() const;
  Duration until_last_result() const { return last_result_ - began_; }
  // The members that have sent malformed values (R7).
  const std::set<PeerId>& refused() const { return refused_; }

 private:
  // The chunks of one owner.
  struct Slice {
    std::vector<std::uint32_t> chunks;
    std::vector<std::uint16_t> children;
    std::size_t missing = 0;  // results
    std::size_t means_made = 0;
  };

  std::optional<Collector> collector_for(bool is_owner, RecentLags& lags);
  Collector* collector_of(std::size_t chunk);
  void take_contributions(std::uint16_t from, const StepPart& part, Time now);
  void take_results(std::uint16_t from, const StepPart& part, Time now);
  void keep(std::uint32_t chunk, ChunkTerm result, Time now);
  void pass_on(std::span<const std::uint32_t> chunks);
  void make_results(Time now);
  void make_site_means();
  void fetch_missing(Time now);
  StepPart head(StepPart::Kind kind) const {
    return {lineup_.call().step, lineup_.call().id, kind};
  }
  std::uint16_t owner(std::size_t chunk) const { return owner_of(lineup_.call(), chunk); }
  bool leads() const { return lineup_.members()[lineup_.self()].id == lineup_.leader(); }

  Lineup lineup_;
  StepValues values_;
  std::optional<Upload> upload_;
  std::size_t part_size_;
  Time began_;
  Time last_result_;
  std::vector<Slice> slices_;  // by attendee
  std::optional<Collector> as_owner_;
  std::optional<Collector> as_deputy_;
  Stragglers owners_;
  std::vector<ChunkTerm> results_;
  std::vector<bool> is_settled_;  // by chunk: its result is here, or the seal has left it out
  std::size_t missing_;
  std::optional<Seal> seal_;
  std::set<PeerId> excused_;
  std::set<PeerId> refused_;
  std::vector<PeerId> asked_;  // for missing results
  Time source_heard_{};        // that owes results
  Time asks_again_ = Time::min();
  bool has_failed_ = false;
  Letters letters_;
};

}  // namespace moshpit
