#include "net/link_table.hpp"

#include <algorithm>
#include <tuple>
#include <utility>

#include "base/assert.hpp"

namespace moshpit {

bool LinkTable::better(const LinkFacts& one, const LinkFacts& other) {
  return std::tie(one.relayed, one.dialler, other.dial_number) <
         std::tie(other.relayed, other.dialler, one.dial_number);
}

std::vector<LinkId> LinkTable::outlived(const PeerId& peer, std::uint64_t incarnation) const {
  std::vector<LinkId> dead;
  const auto known = peers_.find(peer);
  if (known == peers_.end()) return dead;
  for (LinkId link : known->second.links) {
    if (links_.at(link).incarnation != incarnation) dead.push_back(link);
  }
  return dead;
}

std::optional<LinkId> LinkTable::open(LinkId link, const LinkFacts& facts) {
  links_.add(link, facts);
  OfPeer& of_peer = peers_[facts.peer];
  of_peer.links.push_back(link);
  of_peer.end = LinkEnd::given_up;
  const auto earlier = of_peer.standing;
  if (earlier && !better(facts, links_.at(*earlier))) return link;
  of_peer.standing = link;
  of_peer.is_observer = facts.observer;
  of_peer.is_relayed = facts.relayed;
  if (!earlier) ++standing_;
  return earlier;
}

void LinkTable::retire(LinkId link) {
  OfPeer& of_peer = peers_.at(links_.at(link).peer);
  if (of_peer.standing != link) return;
  of_peer.standing.reset();
  --standing_;
}

std::optional<LinkEnd> LinkTable::close(LinkId link, LinkEnd end) {
  retire(link);
  const auto peer = peers_.find(links_.take(link)->peer);
  OfPeer& of_peer = peer->second;
  if (end != LinkEnd::given_up && !of_peer.standing) of_peer.end = end;
  std::erase(of_peer.links, link);
  if (!of_peer.links.empty()) return std::nullopt;
  const LinkEnd last = of_peer.end;
  peers_.erase(peer);
  return last;
}

std::optional<LinkId> LinkTable::find(const PeerId& peer) const {
  const auto known = peers_.find(peer);
  return known == peers_.end() ? std::nullopt : known->second.standing;
}

std::vector<PeerId> LinkTable::peers() const {
  std::vector<PeerId> out;
  for (const auto& [peer, of_peer] : peers_) {
    if (of_peer.standing) out.push_back(peer);
  }
  return out;
}

std::vector<PeerId> LinkTable::trainers() const {
  std::vector<PeerId> out;
  out.reserve(standing_);
  for (const auto& [peer, of_peer] : peers_) {
    if (of_peer.standing && !of_peer.is_observer) out.push_back(peer);
  }
  return out;
}

bool LinkTable::is_relayed(const PeerId& peer) const {
  const auto known = peers_.find(peer);
  return known != peers_.end() && known->second.standing && known->second.is_relayed;
}

std::vector<LinkId> LinkTable::surplus(Time now, const IdleSince& idle_since,
                                       const IsGuest& is_guest, const IsNeeded& is_needed) const {
  if (standing_ <= limit) return {};
  Idle own;
  Idle guests;
  std::size_t standing_guests = 0;
  std::size_t left = 0;
  for (const auto& [peer, of_peer] : peers_) {
    if (!of_peer.standing || is_needed(peer)) continue;
    const LinkId link = *of_peer.standing;
    const bool guest = is_guest(link);
    ++(guest ? standing_guests : left);
    const auto since = idle_since(link);
    if (since && *since <= now) (guest ? guests : own).emplace_back(*since, link);
  }
  std::vector<LinkId> out;
  std::ranges::sort(own);
  for (const auto& [since, link] : own) {
    if (left <= limit || (left <= hard_limit && since > now - idle_after)) break;
    out.push_back(link);
    --left;
  }
  std::ranges::sort(guests);
  for (const auto& [since, link] : guests) {
    if (standing_guests <= guest_limit) break;
    out.push_back(link);
    --standing_guests;
  }
  return out;
}

}  // namespace moshpit
