#include "fleet/election.hpp"

#include <algorithm>
#include <tuple>
#include <utility>

namespace moshpit {
namespace {

constexpr Duration between_joins = std::chrono::milliseconds(200);
// By then a candidate's link to a silent leader has closed too, and it has gathered the members.
constexpr Duration longest_candidacy = std::chrono::seconds(6);
constexpr Duration between_courtings = std::chrono::milliseconds(500);
// Where no member suits everybody, the lead must not go round in circles.
constexpr Duration shortest_term = std::chrono::seconds(10);

// A fleet that trains does not yield to a newcomer, and all peers can connect to an open port.
auto rank_of(const Banner& banner) {
  const Contact& leader = banner.leader;
  return std::tuple(banner.has_stepped, !leader.addresses.empty(), leader.is_host(), banner.size,
                    leader.id);
}

}  // namespace

Banner Election::banner() const {
  return {leader(), role_ == Role::seeking ? 0 : size_, has_stepped_,
          role_ == Role::leading ? unreached_ : std::nullopt};
}

void Election::note_fleet(std::size_t size, bool has_stepped) {
  size_ = static_cast<std::uint32_t>(std::max<std::size_t>(size, 1));
  has_stepped_ = has_stepped_ || has_stepped;
}

void Election::enrol(Time now) {
  if (role_ == Role::aside) lead(now);
}

void Election::withdraw() { *this = Election(self_, is_linked_); }

void Election::lead(Time now) {
  role_ = Role::leading;
  since_ = now;
  heir_.reset();
  if (!still_leads_ || unreached_ != still_leads_->id) unreached_.reset();
  passed_over_.clear();
  actions_.joins = true;
}

// --- a leader is lost ---

void Election::ask(const Contact& candidate, Time now) {
  if (candidate.id == self_.id) return lead(now);
  role_ = Role::seeking;
  leader_ = candidate;
  still_leads_.reset();
  since_ = now;
  asks_again_ = now + between_joins;
  actions_.dial.push_back(leader_);
  actions_.joins = true;
}

void Election::ask_next(Time now) {
  passed_over_.insert(leader_.id);
  const auto next = std::ranges::find_if(line_, [this](const Contact& one) {
    return one.id == self_.id || (is_linked_(one.id) && !passed_over_.contains(one.id));
  });
  ask(next == line_.end() ? self_ : *next, now);
}

// Links in use are watched closely. So those that a partition has cut close together, and not one
// after the other.
void Election::lost(const PeerId& peer, Time now) {
  if (heir_ && heir_->id == peer) heir_.reset();
  // A dial may fail just before this peer leads. The next one would fail too late: by then it has
  // fallen behind and left the election.
  const bool was_dialed = courted_.contains(peer) || (still_leads_ && still_leads_->id == peer);
  if (was_dialed && !is_linked_(peer)) unreached_ = peer;
  if (role_ == Role::aside || role_ == Role::leading || peer != leader_.id) return;
  const bool was_following = role_ == Role::following;
  ask_next(now);
  if (!was_following) return;
  Letter probe{{}, Banner{leader()}};
  for (const Contact& one : line_) {
    if (is_linked_(one.id)) probe.to.push_back(one.id);
  }
  actions_.letters.push_back(std::move(probe));
}

// The candidate may not have noticed the loss yet, or only this peer's link has broken.
void Election::redirected(const Contact& to, Time now) {
  if (passed_over_.contains(to.id)) {
    still_leads_ = to;
    return actions_.dial.push_back(to);
  }
  passed_over_.insert(leader_.id);
  ask(to, now);
}

void Election::connected(const PeerId& peer, Time now) {
  if (unreached_ == peer) unreached_.reset();
  if (role_ == Role::aside) return;
  passed_over_.erase(peer);
  if (role_ == Role::seeking && still_leads_ && still_leads_->id == peer)
    ask(Contact(*still_leads_), now);
}

void Election::tick(Time now) {
  if (now < deadline()) return;
  // Two candidates may have named each other, and one of them leads by now.
  if (still_leads_ && is_linked_(still_leads_->id)) return ask(Contact(*still_leads_), now);
  if (now >= since_ + longest_candidacy) return still_leads_ ? lead(now) : ask_next(now);
  asks_again_ = now + between_joins;
  actions_.joins = is_linked_(leader_.id);
}

bool Election::welcomed_by(const PeerId& peer) {
  if (role_ == Role::aside || leader().id != peer) return false;
  if (role_ == Role::seeking) role_ = Role::following;
  passed_over_.clear();
  return true;
}

// --- two leaders ---

void Election::hear(const PeerId& from, const Banner& theirs, Time now) {
  // A leader greets only strangers and new links, so it may have dropped this peer.
  if (is_led_by(from) && from == theirs.leader.id) actions_.joins = true;
  if (role_ == Role::aside || theirs.leader.id == leader().id) return;
  if (role_ != Role::leading && from == leader_.id) return redirected(theirs.leader, now);
  if (role_ == Role::seeking && from == theirs.leader.id) passed_over_.erase(from);
  if (role_ != Role::seeking && theirs.size > 0 && theirs.leader.id != self_.id)
    compare(from, theirs, now);
}

// A leader yields only to the rival's own word, because a member's may be outdated.
void Election::compare(const PeerId& from, const Banner& theirs, Time now) {
  const bool is_better = rank_of(theirs) > rank_of(banner());
  if (!is_better && heir_ && heir_->id == theirs.leader.id && from == heir_->id)
    heir_.reset();  // or each would yield to the other
  if (!is_better) actions_.letters.push_back({{from}, banner()});
  if (role_ == Role::following) {
    if (is_better || theirs.unreached == leader_.id)
      actions_.letters.push_back({{leader_.id}, theirs});
  } else if (is_better && from == theirs.leader.id) {
    heir_ = theirs.leader;
  } else if (is_better || theirs.unreached == self_.id) {
    court(theirs.leader, now);
  }
}

void Election::court(const Contact& rival, Time now) {
  std::erase_if(courted_, [&](const auto& one) { return one.second + shortest_term < now; });
  const auto [courted, is_new] = courted_.try_emplace(rival.id, now);
  if (role_ != Role::leading || (!is_new && now < courted->second + between_courtings)) return;
  courted->second = now;
  actions_.dial.push_back(rival);
  actions_.letters.push_back({{rival.id}, banner()});
}

void Election::hand_over_to(const Contact& member, Time now) {
  if (role_ == Role::leading && !heir_ && member.is_host() && now >= since_ + shortest_term)
    heir_ = member;
}

void Election::yield(std::vector<PeerId> members, Time now) {
  ask(*std::exchange(heir_, std::nullopt), now);
  actions_.letters.push_back({std::move(members), banner()});
}

}  // namespace moshpit
