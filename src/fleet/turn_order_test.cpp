#include "fleet/turn_order.hpp"

#include <array>
#include <gtest/gtest.h>

namespace moshpit {
namespace {

// Those that take turns fill exactly four steps, as many as there are fragments.
TEST(TurnOrder, EachMemberSendsEachFragmentAndTheOldestHostsAllOfThem) {
  std::vector<Enrolment> members(640, {.contact = {}, .is_awaited = true});
  for (Enrolment& one : std::span(members).subspan(10)) one.contact.addresses.emplace_back();
  std::vector<std::array<int, 4>> sent(members.size());
  for (std::uint32_t step = 1; step <= 16; ++step) {
    std::vector<Enrolment*> order(members.size());
    for (std::size_t i = 0; i < members.size(); ++i) order[i] = &members[i];
    order_by_turn(order, step % 4);
    for (std::size_t i = 0; i < members.size(); ++i) {
      if (members[i].sits_out) continue;
      members[i].latest_turns[step % 4] = step;
      ++sent[i].at(step % 4);
    }
  }
  for (std::size_t i = 0; i < members.size(); ++i) {
    const int times = i >= 10 && i < 138 ? 4 : 1;
    ASSERT_EQ(sent[i], (std::array{times, times, times, times})) << i;
    ASSERT_EQ(members[i].takes_turns, times == 1) << i;
  }
}

}  // namespace

}  // namespace moshpit
