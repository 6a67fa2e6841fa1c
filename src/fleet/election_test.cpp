#include "fleet/election.hpp"

#include <gtest/gtest.h>

#include "base/hash.hpp"

namespace moshpit {
namespace {

// The leader's last call has reached only one of them, so they have different lists of successors.
TEST(Election, AMemberReturnsToACandidateThatHadNamedAnother) {
  const auto peer = [](std::uint64_t i) { return Contact{PeerId{Hasher().add(i).digest()}, {}}; };
  Election member(peer(0), [](const PeerId&) { return true; });
  member.enrol(Time{});
  member.hear(peer(1).id, {peer(1), 10, true}, Time{});
  member.yield({}, Time{});
  member.hear(peer(1).id, {peer(2)}, Time{});
  member.hear(peer(2).id, {peer(1)}, Time{});
  member.tick(member.deadline());
  EXPECT_EQ(member.leader(), peer(1));
}

}  // namespace

}  // namespace moshpit
