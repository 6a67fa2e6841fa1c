#include "fleet/turn_order.hpp"

#include <algorithm>

namespace moshpit {

// Turns are counted by fragment, or a member might always get the same one.
void order_by_turn(std::span<Enrolment*> members, std::uint32_t fragment) {
  const std::size_t regulars = regular_attendees(members.size());
  if (regulars < members.size()) {
    std::ranges::stable_sort(members, {}, [](const Enrolment* one) {
      return !one->contact.is_host() || 2 * one->ready.speed <= 1;
    });
    std::ranges::stable_sort(members.subspan(regulars), {},
                             [fragment](Enrolment* one) { return one->latest_turns[fragment]; });
  }
  for (std::size_t i = 0, awaited = 0; i < members.size(); ++i) {
    members[i]->takes_turns = i >= regulars;
    members[i]->sits_out = awaited >= group_size_limit;
    if (members[i]->is_awaited) ++awaited;
  }
}

}  // namespace moshpit
