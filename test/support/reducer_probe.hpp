// ReducerProbe: looks into a reducer, and suspects without waiting. For tests only.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <vector>

#include "base/hash.hpp"
#include "reduce/reducer.hpp"

namespace moshpit {

struct ReducerProbe {
  static void suspect(Reducer& reducer, std::size_t member, Time now) {
    reducer.leave_out(member);
    reducer.suspicions_.suspect({member, LossReason::silent, "is suspected"},
                                Suspicions::Until::heard);
    reducer.conclude();
    reducer.consider_calling(now);
  }
  static bool waits_for(const Reducer& reducer, std::size_t member) {
    return reducer.owes_results(member) || reducer.owes_an_answer(member) ||
           (reducer.awaited_[member] && reducer.owes_contributions(member));
  }
  // What it counts as it goes is what a look at every chunk finds.
  static bool counts_right(const Reducer& reducer) {
    std::vector<std::size_t> open_from(reducer.members());
    for (std::size_t i = 0; i < reducer.chunks_.size(); ++i) {
      if (!reducer.results_.has(i)) ++open_from[reducer.source(i)];
    }
    return open_from == reducer.open_from_;
  }
  // The most contributions of one member in its collections, counted afresh.
  static std::size_t buffered(const Reducer& reducer) {
    std::vector<std::size_t> of(reducer.members());
    for (const Reducer::Chunk& chunk : reducer.chunks_) {
      for (const auto& entry : chunk.collection.entries()) ++of[entry.member];
    }
    of[reducer.plan_.self] = 0;
    return of == reducer.buffered_ ? std::ranges::max(of) : SIZE_MAX;
  }
  static Time call_due(const Reducer& reducer) { return *reducer.call_due_; }
  // Not to ask again what it has asked.
  static bool waits_for_its_turn(const Reducer& reducer) {
    return reducer.call_due_ && !reducer.ballots_.calling();
  }

  static void add(Hasher& hasher, const MemberSet& set) {
    hasher.add(std::uint64_t{set.to_ullong()});
  }
  static void add(Hasher& hasher, const Ballot& ballot) {
    hasher.add(std::uint64_t{ballot.counter}).add(std::uint64_t{ballot.member});
  }
  static void add(Hasher& hasher, const ChunkSet& chunks) {
    hasher.add(std::uint64_t{chunks.size()});
    for (const bool chunk : chunks) hasher.add(std::uint64_t{chunk});
  }
  static void add(Hasher& hasher, const Ballots& ballots) {
    add(hasher, ballots.promised_);
    add(hasher, ballots.adopted_);
    add(hasher, ballots.view_);
    add(hasher, ballots.called_);
    add(hasher, ballots.answered_);
    for (const Install::Holding& holding : ballots.holdings_) {
      hasher.add(std::uint64_t{holding.member});
      add(hasher, holding.held);
    }
    for (std::size_t member = 0; member < ballots.promises_.size(); ++member) {
      if (!ballots.called_[member] || !ballots.answered_[member]) continue;
      add(hasher, ballots.promises_[member].view);
      add(hasher, ballots.promises_[member].held);
    }
  }
  // All that the future depends on, but for the clock: times only say whose turn it is to call.
  static void add(Hasher& hasher, const Reducer& reducer) {
    add(hasher, reducer.ballots_);
    for (std::size_t i = 0; i < reducer.chunks_.size(); ++i) {
      const Reducer::Chunk& chunk = reducer.chunks_[i];
      hasher.add(std::uint64_t{reducer.results_.has(i)});
      if (reducer.results_.has(i)) hasher.add(reducer.results_.frame(i).joined());
      add(hasher, chunk.collection.members());
      hasher.add(std::uint64_t{chunk.contributed.value_or(99)});
    }
    const Suspicions& suspicions = reducer.suspicions_;
    for (const MemberSet& set :
         {reducer.awaited_, suspicions.all(), suspicions.gone_, suspicions.distrusted_,
          suspicions.overdue_, reducer.final_view_.value_or(MemberSet())}) {
      add(hasher, set);
    }
    hasher.add(std::uint64_t{reducer.left_out_});
    hasher.add(std::uint64_t{reducer.failed_}).add(std::uint64_t{reducer.call_due_.has_value()});
    for (const auto& [place, frame] : reducer.early_results_) {
      hasher.add(std::uint64_t{place.first}).add(frame);
    }
  }
};

}  // namespace moshpit
