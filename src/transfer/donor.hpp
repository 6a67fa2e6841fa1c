// Donor: gives newcomers what they ask a member of the run for: the plan, and the state that this
// peer offers, piece by piece. A state that somebody is downloading is kept until they are through,
// although training goes on. Pieces take their turn, so that the rounds of this peer hardly notice.
// One thread: the loop's.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <vector>

#include "base/hash.hpp"
#include "directory/directory.hpp"
#include "loop/event.hpp"
#include "loop/task.hpp"
#include "loop/task_group.hpp"
#include "moshpit/peer.hpp"
#include "net/network.hpp"
#include "transfer/hashed_state.hpp"
#include "transfer/referrals.hpp"
#include "transfer/turn.hpp"
#include "wire/train_messages.hpp"

namespace moshpit {

class Donor final : public Service {
 public:
  // `key`: where donors of the run stand in the directory.
  Donor(Network& network, Directory& directory, DirectoryKey key);
  ~Donor() override;

  // `plan` tells what a newcomer must know, as it is when it asks.
  void offer_plan(std::function<PlanAnswer()> plan) { plan_ = std::move(plan); }
  // Answers with those that nobody needs any more. To free gigabytes takes a second, in which the
  // loop's thread would hear nobody: it is for the caller's.
  std::vector<HashedState> offer(std::uint64_t step, HashedState state, double work = 0,
                                 std::uint64_t position = 0);

  // What defer() leaves to other threads.
  struct Leftovers {
    std::optional<RunState> replaced;   // to be freed
    std::vector<HashedState> unneeded;  // likewise
    bool has_outdated_parts = false;
  };
  // Offers a state without hashing it. When a late peer asks, `hash` is called from the loop, and
  // must bring the result to hashed() later. Requires: all values are in `state.more`.
  Leftovers defer(RunState state, std::function<void(const RunState&)> hash);
  std::vector<HashedState> hashed(const RunState& state, HashedState content);

  // What only the states before the newest keep in main memory, and how to move it elsewhere.
  std::vector<Values> outdated_parts() const;
  void replace(const Values& part, const Values& copy);

  // Requires: something was offered. A deferred state has its fingerprint for a name.
  const StateOffer& newest() const { return deferred_ ? deferred_->offer : states_.back().offer; }

  // Whether a linked peer has asked for a state within the last seconds.
  bool has_taker() const;

  // The linked peers that have begun with a state, and have not averaged here since.
  std::set<PeerId> takers() const;

  // Where a piece comes from that this peer is still downloading itself.
  void pass_on_from(std::function<Task<Bytes>(PieceQuestion)> source) {
    source_ = std::move(source);
  }
  // For a run that can merge a state with what it has become since. `lent` hears of each peer that
  // is about to get the newest state. While `has_use` holds, late peers join a download that is
  // under way instead, because then they can pass its pieces on.
  void lend(std::function<void(const PeerId&)> lent, std::function<bool()> has_use) {
    lent_ = std::move(lent);
    joins_downloads_ = std::move(has_use);
  }

  // This peer averages, and needs no state any more.
  void is_level(const PeerId& peer);

  // How many bytes a second this peer's line carries, while rounds need it; 0: they do not, or it
  // is not known.
  void share_line(std::function<double()> needed) { line_ = std::move(needed); }

  // The newest state, and earlier ones that somebody is downloading. When there are as many of them
  // as are kept, whoever comes next is offered one of those: another one would push one out.
  std::size_t states() const { return states_.size(); }

  Task<Bytes> answer(Contact from, Bytes question) override;
  Task<Bytes> answer_watcher(PeerId from, Bytes question) override;  // only with the plan
  void hear(const PeerId&, Bytes) override {}
  void disconnected(const PeerId&, LinkEnd) override {}

 private:
  struct State {
    StateOffer offer;
    HashedState content;
    std::optional<Time> named_at{};  // to a newcomer, or by one
    std::set<PeerId> takers{};       // who has begun with it
    PieceChains chains{};

    Time needed_until() const;
  };

  struct Deferred {
    RunState state;
    StateOffer offer;
    std::function<void(const RunState&)> hash;
    Time since;
    bool is_requested = false;  // `hash` was called
  };

  class Place;

  std::vector<HashedState> add(const StateOffer& offer, HashedState state);
  bool is_behind() const;
  Task<> hash_for(OffersQuestion question, PeerId newcomer);
  Bytes offers(const OffersQuestion& question, const PeerId& newcomer);
  Bytes manifest(const ManifestQuestion& question, const PeerId& taker);
  Task<Bytes> piece_or_referral(Contact to, PieceQuestion question);
  Task<Bytes> piece(PeerId to, PieceQuestion question);
  State* download_to_join();
  bool has_linked_taker(const State& state) const;
  double line_in_use() const { return line_ ? line_() : 0; }
  bool has(const PieceQuestion& question, const PeerId& taker);
  State* find(const Digest& state, const PeerId& taker);
  void let_go();
  void let_go_of_idle();
  std::vector<State>::iterator least_needed();                                 // before the newest
  std::vector<State>::iterator let_go_of(std::vector<State>::iterator state);  // the next one
  Task<> announce();

  Network& network_;
  Directory& directory_;
  DirectoryKey key_;
  std::function<PlanAnswer()> plan_;
  std::function<double()> line_;
  std::function<Task<Bytes>(PieceQuestion)> source_;
  std::function<void(const PeerId&)> lent_;
  std::function<bool()> joins_downloads_;
  std::vector<State> states_;          // the newest last
  std::vector<HashedState> unneeded_;  // since the last offer
  std::optional<Deferred> deferred_;
  Time reserved_until_{};  // the newest hashed state waits for the peer that asked for it
  Event not_hashing_;
  Turn turn_;
  std::map<PeerId, std::size_t> waiting_;  // pieces, by who waits for them
  Event offers_something_;
  TaskGroup tasks_;
};

}  // namespace moshpit
