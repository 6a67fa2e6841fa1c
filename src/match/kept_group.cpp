#include "match/kept_group.hpp"

#include <algorithm>

#include "wire/relayed_members.hpp"

namespace moshpit {

void KeptGroup::begin(RoundTime time, const Contact& self, RenewalTerms terms,
                      std::vector<PeerId> linked) {
  ++rounds_;
  time_ = time;
  own_ = std::move(terms);
  linked_ = std::move(linked);
  phase_ = Phase::waiting;
  renewed_.reset();
  has_given_terms_ = can_renew(self);
  if (!has_given_terms_) return give_up();
  const Renewal to_members{Renewal::Kind::terms, time_, group_->id, {own_}};
  const Renewal to_others{Renewal::Kind::apart, time_};
  for (const PeerId& peer : linked_) {
    messages_.emplace_back(peer, is_member(peer) ? to_members : to_others);
  }
  decide();
}

bool KeptGroup::can_renew(const Contact& self) const {
  if (!is_intact_ || has_outsider() || is_outnumbered()) return false;
  return std::ranges::all_of(group_->members, [&](const Contact& member) {
    if (member.id != self.id) return std::ranges::count(linked_, member.id) > 0;
    const bool has_same_paths = member.punches == self.punches && member.stranded == self.stranded;
    // These decide who owns a slice.
    return member.is_host() == self.is_host() &&
           member.addresses.empty() == self.addresses.empty() &&
           (has_same_paths || !has_open_port(*group_));
  });
}

void KeptGroup::give_up() {
  if (!is_waiting()) return;
  phase_ = Phase::searching;
  dissolve();
  for (const PeerId& peer : linked_) {
    messages_.emplace_back(peer, Renewal{Renewal::Kind::searching, time_});
  }
}

void KeptGroup::hear(const PeerId& from, Renewal renewal) {
  if (renewal.kind == Renewal::Kind::formed) return adopt(from, renewal);
  answer(from, renewal);
  Speaker& speaker = speakers_[from];
  speaker.heard_in = rounds_;
  const RoundTime time = renewal.time;
  speaker.said.insert_or_assign(time, std::move(renewal));
  // A member is at most one round ahead: it cannot renew again without this peer.
  if (speaker.said.size() > 2) speaker.said.erase(speaker.said.begin());
  decide();
}

void KeptGroup::answer(const PeerId& to, const Renewal& renewal) {
  if (renewal.kind != Renewal::Kind::searching) return;
  if (is_member(to)) {
    if (formed_ && formed_->time == renewal.time) messages_.emplace_back(to, *formed_);
    return;
  }
  // The DHT does not show this peer. If it has stopped averaging, nobody should wait for it.
  const bool keeps_up = renewal.time.step <= time_.step + 1;
  if (is_intact_ && keeps_up) messages_.emplace_back(to, Renewal{Renewal::Kind::apart, time_});
}

// The sender is already averaging, and counts on this peer. If it was frozen, its round may be
// long past.
void KeptGroup::adopt(const PeerId& from, const Renewal& formed) {
  const auto is_it = [&](const std::optional<Group>& own) {
    return own && own->id == formed.round;
  };
  if (is_it(renewed_) || is_it(group_) || previous_round_ == formed.round) return;
  const bool fits = formed.time == time_ && phase_ == Phase::searching && is_member(from) &&
                    formed.terms.size() == group_->size();
  if (fits && formed.terms[group_->self] == own_ && group_with(formed.terms).id == formed.round) {
    return renew(formed.terms);
  }
  messages_.emplace_back(from, Declined{formed.round});
}

// Members with equal content send no values, so one may finish and leave while this peer waits.
void KeptGroup::disconnected(const PeerId& peer) {
  if (is_member(peer)) {
    if (is_waiting() && own_.content != 0 && terms_of(peer) != nullptr) return;
    dissolve();
    give_up();
  }
  speakers_.erase(peer);
}

void KeptGroup::decide() {
  if (!is_waiting()) return;
  std::vector<RenewalTerms> all;
  for (std::size_t i = 0; i < group_->size(); ++i) {
    const PeerId& member = group_->members[i].id;
    if (const RenewalTerms* terms = i == group_->self ? &own_ : terms_of(member)) {
      all.push_back(*terms);
    } else if (has_spoken(member)) {
      return give_up();
    }
  }
  if (all.size() == group_->size()) renew(std::move(all));
}

const RenewalTerms* KeptGroup::terms_of(const PeerId& member) const {
  const auto speaker = speakers_.find(member);
  if (speaker == speakers_.end()) return nullptr;
  const auto said = speaker->second.said.find(time_);
  if (said == speaker->second.said.end()) return nullptr;
  const Renewal& renewal = said->second;
  const bool fits = renewal.kind == Renewal::Kind::terms && renewal.round == group_->id;
  return fits ? &renewal.terms.front() : nullptr;
}

// Of any round after the group's last one.
bool KeptGroup::has_spoken(const PeerId& member) const {
  const auto speaker = speakers_.find(member);
  if (speaker == speakers_.end()) return false;
  const auto& said = speaker->second.said;
  return said.upper_bound(group_->time) != said.end();
}

Group KeptGroup::group_with(const std::vector<RenewalTerms>& terms) const {
  Group group{{}, time_, group_->members, group_->digits, Duration{0}, {}};
  group.self = group_->self;
  group.content = own_.content;
  for (const RenewalTerms& one : terms) {
    group.bandwidths.push_back(one.bandwidth);
    group.notes.push_back(one.note);
    if (one.content != group.content) group.content = 0;
  }
  if (std::ranges::all_of(group.notes, &Bytes::empty)) group.notes.clear();
  group.id = round_id(run_, DirectoryKey{group_->id.bytes}, PeerId{}, 0, group);
  return group;
}

void KeptGroup::renew(std::vector<RenewalTerms> terms) {
  phase_ = Phase::settled;
  renewed_ = group_with(terms);
  formed_ = Renewal{Renewal::Kind::formed, time_, renewed_->id, std::move(terms)};
}

void KeptGroup::keep(std::optional<Group> group) {
  phase_ = Phase::settled;
  renewed_.reset();
  if (group_) previous_round_ = group_->id;
  group_ = std::move(group);
  dissolve();
  if (!group_) return;
  // Two outbound-only peers have no link.
  const auto is_outbound_only = [](const Contact& member) { return !member.is_host(); };
  is_intact_ = std::ranges::count_if(group_->members, is_outbound_only) < 2;
  for (std::size_t i = 0; i < group_->size(); ++i) {
    if (i != group_->self) speakers_[group_->members[i].id].heard_in = rounds_;
  }
}

void KeptGroup::round_ended(const RoundReport& report) {
  if (!group_ || report.time < time_) return;  // the newer round finds out who is there
  if (report.view.count() < group_->size() || !report.lost.empty()) dissolve();
  for (const LostPeer& lost : report.lost) {
    if (!has_spoken(lost.peer)) speakers_.erase(lost.peer);
  }
}

// A peer that is frozen or downloading says nothing, and is forgotten after one round.
std::vector<PeerId> KeptGroup::expected() const {
  if (is_outnumbered()) return linked_;
  std::vector<PeerId> peers;
  for (const auto& [peer, speaker] : speakers_) {
    if (speaker.heard_in + 1 >= rounds_) peers.push_back(peer);
  }
  return peers;
}

bool KeptGroup::has_outsider() const {
  return !std::ranges::all_of(expected(), [this](const PeerId& peer) { return is_member(peer); });
}

bool KeptGroup::member_has_begun(std::uint64_t step) const {
  return std::ranges::any_of(speakers_, [&](const auto& speaker) {
    const auto& said = speaker.second.said;
    return said.lower_bound({step, 0}) != said.end() && is_member(speaker.first);
  });
}

bool KeptGroup::is_member(const PeerId& peer) const {
  return group_ && std::ranges::count(group_->members, peer, &Contact::id) > 0;
}

}  // namespace moshpit
