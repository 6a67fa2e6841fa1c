#include "average/proximity.hpp"

#include <chrono>
#include <gtest/gtest.h>

namespace moshpit {
namespace {

using namespace std::chrono_literals;

PeerId numbered_peer(std::size_t number) {
  PeerId id;
  id.bytes[0] = static_cast<std::byte>(number);
  return id;
}

struct ProbedLink {
  Duration round_trip;
  double bytes_per_second;
  std::uint32_t name = 0;
};

constexpr ProbedLink lan{200us, 125e6};

// The first probes of each size find the machines busy.
std::vector<std::size_t> neighbors_among(const std::vector<ProbedLink>& links,
                                         std::uint32_t name = 0) {
  Proximity proximity(name);
  std::vector<PeerId> peers(links.size());
  for (std::size_t i = 0; i < links.size(); ++i) peers[i] = numbered_peer(i);
  std::map<std::pair<PeerId, std::size_t>, int> tries;
  for (Time now{1s}; now < Time{10s}; now += 10ms) {
    proximity.see(peers, now);
    const auto probe = proximity.next(now);
    if (!probe) continue;
    const ProbedLink& link = links[std::to_integer<std::size_t>(probe->peer.bytes[0])];
    const auto bytes = static_cast<double>(Proximity::probe_sizes.at(probe->stage));
    const Duration busy = ++tries[{probe->peer, probe->stage}] < 3 ? 30ms : 0ms;
    proximity.answered(*probe, link.name,
                       busy + link.round_trip + from_seconds(bytes / link.bytes_per_second), now);
  }
  std::vector<std::size_t> numbers;
  for (const PeerId& peer : proximity.neighbors())
    numbers.push_back(std::to_integer<std::size_t>(peer.bytes[0]));
  return numbers;
}

using Numbers = std::vector<std::size_t>;

TEST(Proximity, ASiteEndsAtALongOrANarrowLink) {
  EXPECT_EQ(neighbors_among({lan, {30ms, 125e6}, lan}), (Numbers{0, 2}));
  EXPECT_EQ(neighbors_among({{200us, 4e5}, lan}), Numbers{1});
  EXPECT_EQ(neighbors_among({lan, {200us, 12.5e6}, {200ms, 1e6}}), Numbers{0});
}

TEST(Proximity, EqualLinksMakeNoSite) {
  EXPECT_EQ(neighbors_among({lan, {900us, 125e6}, lan}), Numbers{});
  EXPECT_EQ(neighbors_among({{20ms, 1e6}, {200ms, 1e6}}), Numbers{});
}

TEST(Proximity, ALinkThatShowsItsRateGetsNoLargerProbe) {
  Proximity proximity;
  const PeerId peer = numbered_peer(1);
  proximity.see({&peer, 1}, Time{1s});
  proximity.answered(proximity.next(Time{1s}).value(), 0, 200us, Time{1s});
  proximity.answered(proximity.next(Time{1s}).value(), 0, 3ms, Time{1s});
  const auto again = proximity.next(Time{2s}).value();
  ASSERT_EQ(again.stage, 1U);
  proximity.answered(again, 0, 300us, Time{2s});  // the machine was only busy
  EXPECT_EQ(proximity.next(Time{2s}).value().stage, 2U);
  EXPECT_EQ(neighbors_among({{200us, 12.5e6}, {200us, 2e6}}), Numbers{0});
}

TEST(Proximity, AFarPeerHoldsUpNoProbeAndLargeProbesTakeTurns) {
  Proximity proximity;
  const std::vector peers{numbered_peer(0), numbered_peer(1), numbered_peer(2)};
  const Time now{1s};
  proximity.see(peers, now);
  std::vector<Proximity::Probe> probes;
  while (probes.size() < 3) probes.push_back(proximity.next(now).value());
  EXPECT_FALSE(proximity.next(now));
  proximity.answered(probes[0], 0, 100us, now);
  proximity.answered(probes[1], 0, 100us, now);
  EXPECT_EQ(proximity.next(now).value().stage, 1U);
  EXPECT_FALSE(proximity.next(now));
}

TEST(Proximity, MeasuringEndsWhenEachPeerHasHadItsTriesOrHasFailed) {
  Proximity proximity;
  const std::vector peers{numbered_peer(0), numbered_peer(1)};
  proximity.see(peers, Time{1s});
  proximity.failed({peers[0]}, Time{1s});
  for (int tries = 0; tries < 4; ++tries) {
    EXPECT_TRUE(proximity.is_measuring());
    proximity.answered({peers[1]}, 0, 300ms, Time{1s});
  }
  EXPECT_FALSE(proximity.is_measuring());
}

TEST(Proximity, ALimitedLinkOrATinyModelGetsOnlyEmptyProbes) {
  EXPECT_EQ(Proximity::largest_probe(1e6, 0), Proximity::probe_sizes.back());
  EXPECT_EQ(Proximity::largest_probe(1e3, 0), 0U);
  Proximity proximity(0, Proximity::largest_probe(1e6, 1e5));
  const PeerId peer = numbered_peer(1);
  proximity.see({&peer, 1}, Time{1s});
  proximity.answered({peer, 0}, 0, 100us, Time{1s});
  EXPECT_EQ(proximity.next(Time{2s}).value().stage, 0U);
}

TEST(Proximity, NamesCountBeforeMeasurements) {
  const std::vector<ProbedLink> links{{30ms, 1e6, 7}, {200us, 125e6, 9}, lan, {30ms, 1e6}};
  EXPECT_EQ(neighbors_among(links, 7), (Numbers{0, 2}));
}

TEST(Proximity, OnlyMembersThatNameEachOtherShareASite) {
  const std::vector members{numbered_peer(0), numbered_peer(1), numbered_peer(2), numbered_peer(3)};
  EXPECT_EQ(sites_of(members, std::vector<Neighbors>{{1, 2}, {3}, {}, {1, 9}}),
            (Sites{0, 1, 2, 1}));
  EXPECT_EQ(sites_of(members, std::vector<Neighbors>{{3}, {}, {3}, {0, 2}}), (Sites{0, 1, 0, 0}));
  EXPECT_EQ(sites_of(members, std::vector<Neighbors>{{1, 2, 3}, {0}, {0}, {0}}), Sites());
  EXPECT_EQ(sites_of(members, std::vector<Neighbors>{{}, {0}, {}, {}}), Sites());
}

}  // namespace
}  // namespace moshpit
