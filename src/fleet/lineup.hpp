// Lineup: a call as one member has understood it, and the way that each chunk takes. Pure.
//
// In each other site, one attendee is an owner's deputy. It sends the owner the mean of its site's
// contributions, and passes the results on. So a chunk crosses a site's link once each way.
// In a fleet that is larger than a group, the other listeners pass results on in teams.
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "fleet/step_members.hpp"
#include "wire/group.hpp"

namespace moshpit {

// So many members attend every step, and may own chunks. The others take turns.
std::size_t regular_attendees(std::size_t members);

class Lineup {
 public:
  // Requires: the members are those of the call, and `self` is one of them.
  Lineup(StepCall call, StepMembers members, std::uint16_t self, const PeerId& leader);

  const StepCall& call() const { return call_; }
  const StepMembers& members() const { return members_; }
  std::uint16_t self() const { return self_; }
  const PeerId& leader() const { return leader_; }
  bool attends() const { return self_ < call_.attendees; }
  // Whether this member can expect to attend the fragment's next step.
  bool is_regular() const;

  // Who gets a member's contributions to that owner's chunks, and sends it their results.
  std::uint16_t parent(std::uint16_t member, std::uint16_t owner) const;
  // The other members whose parent this one is, listeners too.
  std::vector<std::uint16_t> children(std::uint16_t owner) const;
  bool is_in_own_site(std::size_t member) const;
  // Whether that member, as a child of this one, is a deputy.
  bool sends_site_means(std::size_t member) const;
  // Its attendees. Requires: there are sites.
  MemberSet site_of(std::size_t member) const;
  // Whether the majority is in one site, and this member is not.
  bool is_beside_main_site() const;

  // The attendees, followed by this member if it only listens.
  Group group() const;
  // The hosts in the order in which they would succeed the leader. Owners are linked to everybody.
  std::vector<Contact> successors() const;

 private:
  std::uint16_t relay(std::uint16_t member, std::uint16_t owner) const;

  StepCall call_;
  StepMembers members_;
  std::uint16_t self_;
  PeerId leader_;
  std::vector<std::vector<std::uint16_t>> deputies_;  // by site
  std::vector<std::vector<std::uint16_t>> relays_;  // by team; only in a fleet larger than a group
};

}  // namespace moshpit
