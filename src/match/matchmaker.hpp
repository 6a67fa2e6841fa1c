// Matchmaker: one peer's search for the group of one round. Pure: it is told events and the time,
// answers questions at once, and leaves what is to be sent in take_actions(). tick() decides; call
// it after events and at next_deadline().
//
// The peers under a key are ordered by hash(key, peer), which all compute alike; peers that accept
// no connections come last and never lead. A peer asks only peers that come before it, the first
// one it can reach, and follows at most one of them; a follower has no followers. So nobody ever
// waits in a circle, and whoever has nobody left to ask leads. It hails those who come after it, in
// case they do not know of it. Accepted elsewhere, a leader sends its followers there. A full group
// starts at once, unless it knows of guests: peers that accept no connections, beyond its size, who
// have no other leader. Another one starts when everybody has come who is known to come and a grace
// for unknown ones is over, at the latest when its leader's patience is, or a round trip after the
// last arrival if that is later. Times of different peers are never compared.
//
// Invariants: in at most one group. A question or an acceptance that this peer gives up is always
// withdrawn. Over by `patience` or `longest`, whichever is more, + `overtime`, whatever the others
// do.
//
// Differences from the public code of the paper's authors: the order is by hash, not by deadline;
// no question is held open.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "base/address.hpp"
#include "base/random.hpp"
#include "match/candidates.hpp"
#include "match/search.hpp"
#include "moshpit/ids.hpp"
#include "moshpit/time.hpp"
#include "wire/match_messages.hpp"

namespace moshpit {

struct MatchAction {
  enum class Kind {
    join,       // ask `peer`, as question `number`; repeated to see whether a leader is there
    hail,       // hail `peer`
    withdraw,   // tell `peer` that question `number` is void
    redirect,   // tell `peer`, accepted by its question `number`, to go to `leader`
    assembled,  // tell `peer` the group that assembled() holds
  };
  Kind kind;
  Contact peer;
  std::uint32_t number = 0;
  std::optional<Contact> leader;
};

// What a peer that asks to join says of itself, as in Search.
struct JoinTerms {
  std::uint64_t bandwidth = 0;
  std::vector<PeerId> apart{};
  std::uint64_t content = 0;
  Bytes note{};
};

class Matchmaker {
 public:
  // How long beyond its own patience a peer follows leaders with more of it, or looks for another
  // when one falls silent. As long as the longest patience of a first round, so that a newcomer is
  // still waited for.
  static constexpr Duration overtime = std::chrono::seconds(5);
  // A follower grants its leader this much more than it promised: a round trip and a retransmission
  // on a bad link.
  static constexpr Duration leader_margin = std::chrono::milliseconds(500);
  // A follower asks its leader again this often, so that one that froze is not waited for while
  // others start, and a note that was lost with a link is told again. A question is given up after
  // 300 ms on a good link, so this notices it in about half a second.
  static constexpr Duration check_interval = std::chrono::milliseconds(250);
  // Who lost its leader, or waited in vain for an answer, when its own patience was over has this
  // long to find the others to whom the same happened.
  static constexpr Duration second_patience = std::chrono::milliseconds(500);

  Matchmaker(Contact self, RunId run, Search search, Time now, Random random);

  // Somebody announced itself under the key.
  void candidate(const Contact& peer) { candidates_.learn(peer); }
  // It does so no longer.
  void candidate_left(const PeerId& peer) { candidates_.set_standing(peer, Standing::gone); }
  // Whoever announced itself before this search began is a candidate by now.
  void informed() { informed_ = true; }
  // As Search::guests_expected, learnt during the search.
  void expect_guests(Time until);
  // It asked before this search began, at that time, and waits to be hailed or redirected.
  void early_candidate(const Contact& peer, Time since);

  // Questions of others, also when the search is over: there may be actions to take then.
  MatchAnswer join(Time now, const Contact& peer, std::uint32_t number, JoinTerms terms = {});
  MatchAnswer hail(const Contact& peer);

  // What came of own questions. `unreachable`: no answer, in time or at all.
  void answered(Time now, const PeerId& peer, std::uint32_t number, const MatchAnswer& answer);
  void unreachable(Time now, const PeerId& peer, std::uint32_t number);
  void hail_answered(Time now, const PeerId& peer, const MatchAnswer& answer);
  void hail_failed(const PeerId& peer);

  // Notes of others.
  void withdrew(const PeerId& peer, std::uint32_t number);
  void redirected(Time now, const PeerId& by, const Redirection& redirection);
  // False if this peer does not join: its search is over, or it never asked that leader. Requires:
  // is_sound().
  bool joins(const PeerId& leader, const Assembled& assembled);

  // The last link to the peer closed.
  void disconnected(Time now, const PeerId& peer);

  // Nobody else will come: what has come is enough from now on.
  void hurry(Time now);

  void tick(Time now);
  Time next_deadline() const;

  // Ends the search without a group and takes leave of everybody.
  void abandon();

  std::vector<MatchAction> take_actions();

  bool over() const { return over_; }
  // The group, once over; nothing if alone.
  const std::optional<Assembled>& assembled() const { return assembled_; }
  const Search& search() const { return search_; }

  // "waiting for 1 more peer: 0.3 s of at most 1.5 s".
  std::string explain(Time now) const;

 private:
  using Candidate = Candidates::Candidate;
  using Standing = Candidates::Standing;

  struct Follower {
    Contact contact;
    std::uint32_t number;
    JoinTerms terms;
  };
  // Binds this peer to the one that it asked, and follows once that has accepted.
  struct Tie {
    Contact peer;
    std::uint32_t number;  // of the question
    bool followed = false;
    Time since{};
    // While the question is open nothing is promised, and there is nothing to check.
    Time until = Time::max();
    Time check_at = Time::max();  // whether the leader is still there
  };

  bool is_tied_to(const PeerId& peer, std::uint32_t number) const;
  bool follows() const { return tie_ && tie_->followed; }
  bool can_lead() const { return candidates_.self().is_host(); }

  bool full() const;
  bool is_crowded() const;
  bool complete() const;
  bool is_missing(const Candidate& candidate) const;
  bool should_start(Time now) const;
  bool nobody_missing() const;
  Time patience_ends() const;
  MatchAnswer answer_accepted(Time now) const;
  MatchAnswer answer_redirect() const;
  MatchAnswer answer_when_over() const;

  void ask(Candidate& candidate);
  void hail_the_others();
  void forget_hails();
  void await_who_comes(Time now, const PeerId& peer, const MatchAnswer& answer);
  void follow(Time now, Duration remaining);
  void disband(const std::optional<Contact>& leader);
  void check_leader(Time now);
  void give_up(Time now);
  void lose_tie(Time now, Standing standing);
  void withdraw();
  void extend_patience(Time now);
  void start();
  void act(MatchAction::Kind kind, const Contact& peer, std::uint32_t number = 0,
           std::optional<Contact> leader = std::nullopt);

  RunId run_;
  Search search_;
  Random random_;

  Time began_;
  Time grace_until_;
  Time lead_until_;
  Time give_up_;

  Candidates candidates_;
  std::map<PeerId, Follower> followers_;  // nobody while this peer follows another one
  std::optional<Tie> tie_;
  // Counted from a number that is drawn: a peer that was started anew must not ask what it asked
  // before, or it would be told the group of its former life.
  std::uint32_t questions_ = static_cast<std::uint32_t>(random_.below(1u << 31));
  Time first_arrival_;  // this peer's, or that of an early one
  Time last_arrival_;

  bool informed_ = false;
  bool grace_over_ = false;
  bool over_ = false;
  std::optional<Assembled> assembled_;
  std::vector<MatchAction> actions_;
};

}  // namespace moshpit
