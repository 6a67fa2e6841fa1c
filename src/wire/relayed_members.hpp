// The members of a group whose slices would pass the helpers, although it has an open port. Pure.
#pragma once

#include <algorithm>
#include <cstddef>

#include "wire/group.hpp"

namespace moshpit {

inline bool is_relayed_beside_open_port(const Group& group, std::size_t member) {
  const auto is_open = [](const Contact& one) { return !one.addresses.empty(); };
  const Contact& contact = group.members[member];
  return contact.relayed && !contact.punches && std::ranges::any_of(group.members, is_open);
}

inline bool has_relayed_beside_open_port(const Group& group) {
  for (std::size_t member = 0; member < group.size(); ++member) {
    if (is_relayed_beside_open_port(group, member)) return true;
  }
  return false;
}

}  // namespace moshpit
