// How often a donor stands in the directory, by how many peers there are, and which states it
// keeps.
#include "transfer/donor.hpp"

#include <gtest/gtest.h>

#include "sim/world.hpp"
#include "test/support/test_directory.hpp"

namespace moshpit {
namespace {

using namespace std::chrono_literals;

constexpr std::size_t two_pieces = 2 * smallest_state_piece / sizeof(float);

class OfferingPeer {
 public:
  OfferingPeer(sim::Host& host, std::size_t peers)
      : network_(host.loop(), host.transport(), host.credentials(), Membership{}),
        directory(host.loop(), [](const DirectoryKey&) { return std::vector<Record>(); }),
        donor(network_, directory, DirectoryKey{}) {
    directory.peers = peers;
    offer(1);
  }
  void offer(std::uint64_t step) {
    const std::vector<float> values(two_pieces, static_cast<float>(step));
    donor.offer(step, HashedState(values));
  }

 private:
  Network network_;

 public:
  TestDirectory directory;
  Donor donor;
};

class Newcomer {
 public:
  Newcomer(sim::Host& host, Contact donor)
      : network_(host.loop(), host.transport(), host.credentials(), Membership{}),
        donor_(std::move(donor)),
        tasks_(host.loop()) {}

  void ask(TrainQuestion question) {
    answer.reset();
    tasks_.spawn(do_ask(encode(question)));
  }
  const PeerId& id() const { return network_.id(); }
  std::optional<Bytes> answer;

 private:
  Task<> do_ask(Bytes question) {
    const Time deadline = network_.loop().now() + 100s;
    auto bytes = co_await network_.ask(donor_, Protocol::train, std::move(question), deadline);
    answer = bytes ? *std::move(bytes) : Bytes();
  }

  Network network_;
  Contact donor_;
  TaskGroup tasks_;
};

// A donor that settles a step every three seconds, and somebody who downloads what it offered
// first.
class Download {
 public:
  Download() {
    sim::Host& host = world.add_host();
    peer = &host.start<OfferingPeer>(host, 2);
    sim::Host& other = world.add_host();
    newcomer = &other.start<Newcomer>(other, Contact{host.id(), {host.address()}});
    state = decode_state_offers(ask(OffersQuestion())).value().front().state;
  }
  Bytes ask(TrainQuestion question) {
    newcomer->ask(std::move(question));
    while (!newcomer->answer) pass();
    return *newcomer->answer;
  }
  void pass() {
    world.run_until(world.now() + 1s);
    if (++passed_ % 3 == 0) peer->offer(++step_);
  }
  bool gives(std::uint32_t piece) {
    return decode_state_piece(ask(PieceQuestion{state, piece})).has_value();
  }

  sim::World world{1};
  OfferingPeer* peer = nullptr;
  Newcomer* newcomer = nullptr;
  Digest state;

 private:
  int passed_ = 0;
  std::uint64_t step_ = 1;
};

std::size_t published_in_a_thousand_renewals(std::size_t peers) {
  sim::World world(peers);
  sim::Host& host = world.add_host();
  const OfferingPeer& peer = host.start<OfferingPeer>(host, peers);
  world.run_until(world.now() + 20s * 999 + 1s);
  return peer.directory.published;
}

TEST(Donor, StandsAllTheTimeInASmallRunAndByLotInALargeOne) {
  EXPECT_EQ(published_in_a_thousand_renewals(1), 1000u);
  EXPECT_EQ(published_in_a_thousand_renewals(64), 1000u);
  EXPECT_NEAR(static_cast<double>(published_in_a_thousand_renewals(640)), 100, 30);
}

// To free gigabytes takes a second, which the loop's thread does not have.
TEST(Donor, WhoOffersAStateIsGivenThoseThatNobodyNeeds) {
  sim::World world(1);
  sim::Host& host = world.add_host();
  OfferingPeer& peer = host.start<OfferingPeer>(host, 1);
  const std::vector<float> values(two_pieces, 2);
  const std::vector<HashedState> unneeded = peer.donor.offer(2, HashedState(values));
  ASSERT_EQ(unneeded.size(), 1u);
  EXPECT_EQ(unneeded.front().elements(), two_pieces);
  EXPECT_EQ(peer.donor.states(), 1u);
}

// Over a slow line one piece may take longer than a donor waits for somebody who asks no more.
TEST(Donor, AStateIsKeptForWhoLooksAroundWhileAPieceIsOnItsWay) {
  Download download;
  EXPECT_TRUE(download.gives(0));
  for (int i = 0; i < 15; ++i) {
    for (int second = 0; second < 5; ++second) download.pass();
    download.ask(OffersQuestion{download.state});
  }
  EXPECT_TRUE(download.gives(1));
  for (int second = 0; second < 65; ++second) download.pass();
  EXPECT_FALSE(download.gives(1)) << "and no longer";
}

TEST(Donor, AStateIsLetGoSoonAfterWhoTookItAverages) {
  Download download;
  EXPECT_TRUE(download.gives(1));
  for (int second = 0; second < 20; ++second) download.pass();
  EXPECT_EQ(download.peer->donor.states(), 2u);
  download.peer->donor.is_level(download.newcomer->id());
  for (int second = 0; second < 4; ++second) download.pass();
  EXPECT_EQ(download.peer->donor.states(), 1u);
}

TEST(Donor, AStateIsLetGoAtOnceIfWhoTookItAveragesSoon) {
  Download download;
  EXPECT_TRUE(download.gives(1));
  download.peer->donor.is_level(download.newcomer->id());
  for (int second = 0; second < 4; ++second) download.pass();
  EXPECT_EQ(download.peer->donor.states(), 1u);
}

// It looks around every half second, and each of them would hold three states for it.
TEST(Donor, WhoTakesAnotherStateNeedsNoneOfThisDonor) {
  Download download;
  const Digest another = sha256(as_bytes("another state"));
  for (int second = 0; second < 20; ++second) download.ask(OffersQuestion{another});
  EXPECT_EQ(download.peer->donor.states(), 1u);
}

// Two newcomers have what they wanted, or are gone: the third one is told of the newest state.
TEST(Donor, WhoAsksForNothingAnyMoreGivesWayToTheNewestState) {
  Download download;
  EXPECT_TRUE(download.gives(0));
  for (int second = 0; second < 3; ++second) download.pass();
  const auto offered = [&] { return decode_state_offers(download.ask(OffersQuestion())).value(); };
  const StateOffer second = offered().back();
  EXPECT_NE(second.state, download.state);
  download.ask(PieceQuestion{second.state, 0});
  for (int second_passed = 0; second_passed < 12; ++second_passed) download.pass();
  EXPECT_GT(offered().back().step, second.step);
}

// Beside the rounds of a slow line pieces take their turn half a minute apart.
TEST(Donor, AStateIsKeptUntilAPieceHasItsTurn) {
  Download download;
  download.peer->donor.share_line([] { return smallest_state_piece / 5.0; });
  EXPECT_TRUE(download.gives(0));
  EXPECT_TRUE(download.gives(1));
}

// In the middle of a step it was given one more than a minute ahead.
TEST(Donor, APieceWaitsForItsTurnOnlyWhileRoundsNeedTheLine) {
  Download download;
  bool averages = true;
  download.peer->donor.share_line([&] { return averages ? smallest_state_piece / 5.0 : 0; });
  EXPECT_TRUE(download.gives(0));
  const Time asked = download.world.now();
  download.world.at(asked + 500ms, [&] { averages = false; });
  EXPECT_TRUE(download.gives(1));
  EXPECT_LT(download.world.now() - asked, 5s);
}

TEST(Turn, WhatWasReservedInOneStepHoldsUpNobodyInTheNext) {
  Turn turn;
  const Time now = Time{} + 1h;
  EXPECT_EQ(turn.reserve(1000, 1000, now), now);
  const Time second = turn.reserve(1000, 1000, now);
  EXPECT_EQ(second, now + 16s);
  EXPECT_TRUE(turn.awaits(second, 1000, now));
  EXPECT_FALSE(turn.awaits(second, 0, now + 1s));
  EXPECT_EQ(turn.reserve(1000, 1000, now + 2s), now + 2s);
}

}  // namespace
}  // namespace moshpit
