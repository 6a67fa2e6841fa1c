// The members of a group whose slices would pass the helpers, although it has an open port. Pure.
#pragma once

#include <algorithm>
#include <cstddef>

#include "wire/group.hpp"

namespace moshpit {

inline bool has_open_port(const Group& group) {
  return std::ranges::any_of(group.members,
                             [](const Contact& one) { return !one.addresses.empty(); });
}

inline bool is_relayed_beside_open_port(const Group& group, std::size_t member) {
  const Contact& contact = group.members[member];
  return contact.relayed && !contact.punches && !contact.stranded && has_open_port(group);
}

inline bool has_relayed_beside_open_port(const Group& group) {
  for (std::size_t member = 0; member < group.size(); ++member) {
    if (is_relayed_beside_open_port(group, member)) return true;
  }
  return false;
}

}  // namespace moshpit
