// KeptGroup: renews the only group of a small run without a leader or the DHT. Pure
// (docs/internals/matchmaking.md).
//
// In each round a peer sends one Renewal to every linked peer. The group is renewed at a member
// that has the terms of all members. A member in doubt says that it searches instead, and so does
// everybody who hears that in time. A member that has already renewed answers with all terms.
//
// Invariants: a peer gives its terms once per round, so all who renew compute the same group. At
// most two messages are stored per linked peer.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "base/address.hpp"
#include "moshpit/ids.hpp"
#include "moshpit/report.hpp"
#include "wire/group.hpp"
#include "wire/match_messages.hpp"

namespace moshpit {

class KeptGroup {
 public:
  using Messages = std::vector<std::pair<PeerId, MatchNote>>;

  explicit KeptGroup(RunId run) : run_(run) {}

  // A round begins. `linked`: the connected peers, without observers.
  void begin(RoundTime time, const Contact& self, RenewalTerms terms, std::vector<PeerId> linked);
  void hear(const PeerId& from, Renewal renewal);
  void disconnected(const PeerId& peer);
  // Stops waiting for terms, in favor of ordinary matchmaking.
  void give_up();
  // The group of this round, however it formed. Nothing if there is none to keep.
  void keep(std::optional<Group> group);
  void round_ended(const RoundReport& report);
  // The next round uses ordinary matchmaking.
  void dissolve() { is_intact_ = false; }

  bool has_group() const { return group_.has_value(); }
  // Whether the next round will try to renew the group, as far as is known.
  bool is_intact() const { return is_intact_; }
  bool is_waiting() const { return phase_ == Phase::waiting; }
  // In the latest round. Others may then have renewed the group with this peer in it.
  bool has_given_terms() const { return has_given_terms_; }
  // Until keep(). It can still appear after give_up().
  const std::optional<Group>& renewed() const { return renewed_; }
  // Whom ordinary matchmaking should wait for: the peers that are known to be averaging.
  std::vector<PeerId> expected() const;
  // Whether one of them is not in the group.
  bool has_outsider() const;
  // Whether another member has begun this step, or a later one.
  bool member_has_begun(std::uint64_t step) const;

  // So many linked peers are catching up. They speak when they are ready.
  void ignore(std::size_t downloading) { downloading_ = downloading; }

  Messages take_messages() { return std::exchange(messages_, {}); }

 private:
  // As after a partition. The others may be on a grid, and skip steps if this group runs ahead.
  bool is_outnumbered() const {
    return group_ && linked_.size() > 2 * group_->size() + downloading_;
  }
  enum class Phase : std::uint8_t { waiting, searching, settled };
  struct Speaker {
    std::map<RoundTime, Renewal> said;
    std::uint64_t heard_in = 0;  // a value of rounds_
  };

  bool is_member(const PeerId& peer) const;
  bool can_renew(const Contact& self) const;
  const RenewalTerms* terms_of(const PeerId& member) const;
  bool has_spoken(const PeerId& member) const;
  void decide();
  void answer(const PeerId& to, const Renewal& renewal);
  void adopt(const PeerId& from, const Renewal& formed);
  Group group_with(const std::vector<RenewalTerms>& terms) const;
  void renew(std::vector<RenewalTerms> terms);

  RunId run_;
  std::optional<Group> group_;
  bool is_intact_ = false;
  std::map<PeerId, Speaker> speakers_;
  std::uint64_t rounds_ = 0;  // begun by this peer

  // Of the latest round.
  RoundTime time_;
  Phase phase_ = Phase::settled;
  RenewalTerms own_;
  bool has_given_terms_ = false;
  std::vector<PeerId> linked_;
  std::size_t downloading_ = 0;
  RoundId previous_round_;  // before that of group_
  std::optional<Group> renewed_;

  std::optional<Renewal> formed_;  // the latest renewal, for members that have missed it
  Messages messages_;
};

}  // namespace moshpit
