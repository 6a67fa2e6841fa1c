// Whom a peer counts while it waits for a run to begin. Any thread.
#pragma once

#include <algorithm>
#include <vector>

#include "moshpit/peer.hpp"

namespace moshpit {

// A helper keeps the progress records of trainers that were killed before the run was restarted.
// So a member that has trained counts only if this peer has a link to it.
inline std::vector<MemberStatus> present_members(const Peer& peer) {
  std::vector<MemberStatus> members = peer.members();
  const std::vector<PeerId> linked = peer.snapshot().connected;
  std::erase_if(members, [&](const MemberStatus& member) {
    const bool is_linked = member.id == peer.id() || std::ranges::count(linked, member.id) > 0;
    return member.local_steps > 0 && !is_linked;
  });
  return members;
}

}  // namespace moshpit
