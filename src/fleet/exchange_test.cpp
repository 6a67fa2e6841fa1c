#include "fleet/exchange.hpp"

#include <array>
#include <cmath>
#include <deque>
#include <functional>
#include <gtest/gtest.h>
#include <set>

#include "base/hash.hpp"
#include "base/norms.hpp"

namespace moshpit {
namespace {

using namespace std::chrono_literals;

// Member 0 leads, and member i owns chunk i.
class FourMembers : public ::testing::Test {
 protected:
  static constexpr std::size_t length = 1024;

  FourMembers() {
    plan.mode = TrainingMode::automatic;
    plan.elements = plan.changes = length;
    plan.codec = Codec::int8;
    ruling.members.resize(4);
    ruling.verdict.members.resize(4, {.outlier = {}, .factor = 1});
    for (std::uint64_t i = 0; i < 4; ++i) {
      contacts.push_back({PeerId{Hasher().add(i).digest()}, {}, true});
      ruling.members[i].weight = 1;
    }
  }

  void run(const std::array<float, 4>& values) {
    const StepCall call{.step = 1, .id = 1, .attendees = 4, .owners = {0, 1, 2, 3}, .slack = 100ms};
    for (std::uint16_t i = 0; i < 4; ++i) {
      const Packed change{
          length, std::vector(4, pack({}, std::vector(256, values.at(i)), Codec::int8, 1).value())};
      members.emplace_back(Lineup(call, StepMembers(contacts), i, contacts[0].id),
                           StepValues(plan, 1, ruling, memories.at(i), Carry()),
                           Upload(1, {change}, 1, 0), lags.at(i), length, now);
    }
    for (; now < Time{} + 30s; now += 50ms) {
      for (std::size_t from = 0; from < 4; ++from) {
        members[from].tick(now);
        for (const Letter& letter : members[from].take_letters()) deliver(from, letter);
      }
      const auto seal = members[0].seal_if_due(now);
      for (std::size_t to = 0; to < 4 && seal; ++to) members[to].hear(*seal);
    }
  }

  // Member 1's parts come twice.
  void deliver(std::size_t from, const Letter& letter) {
    for (const PeerId& peer : letter.to) {
      const std::size_t to = StepMembers(contacts).find(peer).value();
      FleetMessage message = decode_fleet_message(encode(letter.message)).value();
      if (const auto* fetch = std::get_if<Fetch>(&message))
        members[to].hear(contacts[from].id, *fetch);
      StepPart* const part = std::get_if<StepPart>(&message);
      if (part == nullptr || is_lost(from, to, *part)) continue;
      for (int copy = 0; copy < (from == 1 ? 2 : 1); ++copy)
        members[to].hear(contacts[from].id, *part, now);
    }
  }

  // All members must hold the same bytes. 0 if the chunk has no mean.
  double mean_of(std::size_t chunk) const {
    const PackedChunk& first = members[0].results()[chunk].values;
    for (const Exchange& member : members) {
      EXPECT_TRUE(member.is_complete());
      EXPECT_TRUE(same_bytes(member.results()[chunk].values.bytes.view(), first.bytes.view()));
    }
    std::vector<float> values(256);
    if (!first.bytes.empty()) add_packed({}, {first.codec, first.bytes.view(), 1}, values);
    return norm_of(values) / 16;
  }

  RunPlan plan;
  Ruling ruling;
  std::vector<Contact> contacts;
  std::array<FragmentMemory, 4> memories{};
  std::array<Exchange::Lags, 4> lags{};
  std::deque<Exchange> members;
  std::function<bool(std::size_t, std::size_t, StepPart&)> is_lost = [](auto, auto, auto&) {
    return false;
  };
  Time now{};
};

TEST_F(FourMembers, AllGetTheMeanWithTheRuledWeights) {
  ruling.members[3].weight = 10;
  ruling.verdict.members[3].factor = 0.5;
  run({1, 8, 2, 1});
  for (std::size_t chunk = 0; chunk < 4; ++chunk) EXPECT_NEAR(mean_of(chunk), 2, 0.02);
}

TEST_F(FourMembers, ALateContributionIsLeftOutAndNotNamed) {
  is_lost = [](auto from, auto, auto& part) {
    return from == 3 && part.kind != StepPart::Kind::result;
  };
  run({1, 2, 3, 10});
  EXPECT_NEAR(mean_of(1), 2, 0.02);
  EXPECT_EQ(members[3].results()[1].contributors, 0b0111U);
}

TEST_F(FourMembers, AResultThatMissesTheLeaderIsDroppedByAll) {
  is_lost = [](auto from, auto to, auto& part) {
    return from == 3 && to == 0 && part.kind == StepPart::Kind::result;
  };
  run({1, 2, 3, 10});
  EXPECT_NEAR(mean_of(2), 4, 0.04);
  EXPECT_EQ(mean_of(3), 0);
}

TEST_F(FourMembers, AResultThatReachesOnlyTheLeaderIsFetchedByAll) {
  is_lost = [](auto from, auto to, auto& part) {
    return from == 3 && to != 0 && part.kind == StepPart::Kind::result;
  };
  run({1, 2, 3, 10});
  EXPECT_NEAR(mean_of(3), 4, 0.04);
}

TEST_F(FourMembers, TheResidualOfAnOwnerWithoutWeightIsAddedToTheMean) {
  ruling.members[2].weight = 0;
  memories[2].residuals[2] = {std::vector(256, 0.5F), 0, true};
  run({1, 1, 9, 1});
  EXPECT_NEAR(mean_of(2), 1.5, 0.05);
  EXPECT_LT(norm_of(memories[2].residuals[2].values) / 16, 0.05);
}

TEST_F(FourMembers, TheResidualOfANewChunkReplacesThatOfAFormerOne) {
  memories[2].residuals[0] = memories[2].residuals[1] = {std::vector(256, 0.5F), 0, true};
  run({1, 1, 1, 1});
  EXPECT_EQ(memories[2].residuals.size(), 2U);
  EXPECT_TRUE(memories[2].residuals.contains(2));
}

TEST_F(FourMembers, AnOwnerBoundsAMemberByWhatItSent) {
  ruling.verdict.members[3].norm_limit = 64;
  run({1, 1, 1, 1e6});
  const PackedChunk sent = pack({}, std::vector(256, 1e6F), Codec::int8, 1).value();
  const double weight =
      2 * 64 / std::sqrt(packed_squares({{}, 256}, sent.codec, sent.bytes.view()));
  EXPECT_NEAR(mean_of(0), (3 + weight * 1e6) / (3 + weight), 0.05);
}

TEST_F(FourMembers, AMalformedChunkIsRefusedAndItsSenderNamed) {
  is_lost = [](auto from, auto to, auto& part) {
    if (from == 3 && to == 0) part.codec = Codec::int1;
    return false;
  };
  run({1, 1, 1, 9});
  EXPECT_NEAR(mean_of(0), 1, 0.02);
  EXPECT_EQ(members[0].refused(), std::set{contacts[3].id});
}

}  // namespace
}  // namespace moshpit
