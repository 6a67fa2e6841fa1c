#include "fleet/lineup.hpp"

#include <algorithm>
#include <map>
#include <span>
#include <utility>

#include "base/hash.hpp"

namespace moshpit {
namespace {

// An owner sends a result to the attendees, and once to each team.
constexpr std::size_t listener_teams = 64;

// It follows from the ID, so teammates stay linked while others come and go.
std::size_t team_of(const Contact& member) {
  return std::to_integer<std::size_t>(member.id.bytes[0]) % listener_teams;
}

}  // namespace

// It shrinks by one with each further member, so a join moves few chunks.
std::size_t regular_attendees(std::size_t members) {
  if (members <= group_size_limit) return members;
  return group_size_limit - std::min(members - group_size_limit + 1, group_size_limit / 2);
}

Lineup::Lineup(StepCall call, StepMembers members, std::uint16_t self, const PeerId& leader)
    : call_(std::move(call)),
      members_(std::move(members)),
      self_(self),
      leader_(leader),
      deputies_(call_.sites.size()) {
  for (std::size_t i = 0; i < call_.attendees && !call_.sites.empty(); ++i) {
    if (members_[i].is_host()) deputies_[call_.sites[i]].push_back(static_cast<std::uint16_t>(i));
  }
  if (members_.size() <= group_size_limit) return;
  relays_.resize(listener_teams);
  for (std::size_t i = call_.attendees; i < members_.size(); ++i) {
    const bool has_deputy = !deputies_.empty() && !deputies_[call_.sites[i]].empty();
    if (members_[i].is_host() && members_[i].id != leader_ && !has_deputy)
      relays_[team_of(members_[i])].push_back(static_cast<std::uint16_t>(i));
  }
}

bool Lineup::is_regular() const {
  return members_.size() <= group_size_limit ||
         (attends() && self_ < regular_attendees(members_.size()));
}

// The leader's seal must not wait for a relay.
std::uint16_t Lineup::relay(std::uint16_t member, std::uint16_t owner) const {
  if (relays_.empty() || member < call_.attendees || members_[member].id == leader_) return member;
  const std::vector<std::uint16_t>& team = relays_[team_of(members_[member])];
  return team.empty() ? member : team[owner % team.size()];
}

std::uint16_t Lineup::parent(std::uint16_t member, std::uint16_t owner) const {
  std::span<const std::uint16_t> deputies;
  if (!call_.sites.empty()) {
    if (call_.sites[member] == call_.sites[owner]) return owner;
    deputies = deputies_[call_.sites[member]];
  }
  const std::uint16_t deputy =
      deputies.empty() ? relay(member, owner) : deputies[owner % deputies.size()];
  return deputy == member ? owner : deputy;
}

std::vector<std::uint16_t> Lineup::children(std::uint16_t owner) const {
  std::vector<std::uint16_t> all;
  const bool is_leaf = call_.sites.empty() && (relays_.empty() || attends());
  if (owner != self_ && (is_leaf || parent(self_, owner) != owner)) return all;
  // Each begins at another member, so that no downlink gets all first parts at once.
  for (std::size_t i = 1; i < members_.size(); ++i) {
    const auto member = static_cast<std::uint16_t>((self_ + i) % members_.size());
    if (parent(member, owner) == self_) all.push_back(member);
  }
  return all;
}

bool Lineup::is_in_own_site(std::size_t member) const {
  return member == self_ || (!call_.sites.empty() && call_.sites[member] == call_.sites[self_]);
}

bool Lineup::sends_site_means(std::size_t member) const {
  return !call_.sites.empty() && !is_in_own_site(member) && members_[member].is_host() &&
         std::ranges::count(call_.sites, call_.sites[member]) > 1;
}

MemberSet Lineup::site_of(std::size_t member) const {
  MemberSet site;
  for (std::size_t i = 0; i < call_.attendees; ++i) site[i] = call_.sites[i] == call_.sites[member];
  return site;
}

bool Lineup::is_beside_main_site() const {
  std::vector<std::size_t> sizes(call_.sites.size());
  for (const std::uint16_t site : call_.sites) {
    if (2 * ++sizes[site] > sizes.size()) return site != call_.sites[self_];
  }
  return false;
}

Group Lineup::group() const {
  Group group;
  group.id = RoundId{Hasher().add(leader_.bytes).add(call_.id).digest()};
  group.time = {call_.step, 0};
  group.content = call_.content;
  group.self = std::min<std::size_t>(self_, call_.attendees);
  std::map<std::uint16_t, std::uint16_t> first_of_site;
  for (std::size_t i = 0; i < members_.size(); ++i) {
    if (i >= call_.attendees && i != self_) continue;
    if (!call_.sites.empty())
      group.sites.push_back(first_of_site.try_emplace(call_.sites[i], group.size()).first->second);
    group.members.push_back(members_[i]);
  }
  if (first_of_site.size() == 1 || first_of_site.size() == group.size()) group.sites.clear();
  group.digits.resize(group.size());
  group.bandwidths = call_.bandwidths;
  group.bandwidths.resize(group.size());
  return group;
}

std::vector<Contact> Lineup::successors() const {
  std::vector<bool> owns(members_.size());
  for (const std::uint16_t owner : call_.owners) owns[owner] = true;
  std::vector<Contact> line;
  for (const bool is_owner : {true, false}) {
    for (std::size_t i = 0; i < members_.size(); ++i) {
      if (owns[i] == is_owner && members_[i].is_host()) line.push_back(members_[i]);
    }
  }
  return line;
}

}  // namespace moshpit
