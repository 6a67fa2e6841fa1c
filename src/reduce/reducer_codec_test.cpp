// Rounds whose values travel rounded: within the codec's bound, the same bytes everywhere, and what
// was rounded off is not lost.
#include <gtest/gtest.h>

#include "base/codec_traits.hpp"
#include "reduce/chunk_values.hpp"
#include "test/support/round_table.hpp"
#include "wire/reduce_messages.hpp"

namespace moshpit {
namespace {

constexpr std::array lossy{Codec::fp16, Codec::bf16, Codec::int8,
                           Codec::int4, Codec::int2, Codec::int1};

std::vector<Member> ordinary_members(std::size_t count, std::size_t elements, Random& random) {
  std::vector<Member> members;
  for (std::size_t i = 0; i < count; ++i) {
    std::vector<float> values(elements);
    for (float& value : values) value = static_cast<float>(2 * random.unit() - 1);
    members.emplace_back(std::move(values), 0.5 + random.unit());
  }
  return members;
}

// Of weight * (value + residual), over all members.
std::vector<double> mass_of(const std::vector<Member>& members) {
  std::vector<double> mass(members.front().values.size());
  const ChunkLayout layout(mass.size());
  for (const Member& member : members) {
    for (std::size_t chunk = 0; chunk < layout.count(); ++chunk) {
      for (std::size_t i = layout.begin(chunk); i < layout.end(chunk); ++i) {
        mass[i] += member.weights[chunk] * member.contribution(i);
      }
    }
  }
  return mass;
}

std::vector<Member> results_of(const RoundTable& table) {
  std::vector<Member> results;
  for (std::size_t i = 0; i < table.members.size(); ++i) results.push_back(table.result(i));
  return results;
}

TEST(ReducerCodec, EveryCodecKeepsItsBoundAndGivesEverybodyTheSame) {
  Random random(5);
  for (const Codec codec : all_codecs) {
    for (std::size_t count = 2; count <= 6; ++count) {
      RoundTable table(ordinary_members(count, 3000, random), std::vector<bool>(count, true), 1e6,
                       codec);
      table.run(random);
      for (std::size_t i = 0; i < count; ++i) ASSERT_TRUE(table[i].finished());
      judge(table);
      if (testing::Test::HasFatalFailure()) FAIL() << name_of(codec);
    }
  }
}

// Three tensors of one value: at the beginning, inside and at the end of a chunk.
TEST(ReducerCodec, ASmallTensorBesideLargeValuesGetsItsOwnMean) {
  Random random(12);
  for (const Codec codec : all_codecs) {
    std::vector<Member> members;
    for (const Member& drawn : ordinary_members(3, 40000, random)) {
      std::vector<float> values(drawn.values.begin(), drawn.values.end());
      values[0] = values[700] = values[39999] = 1e-4F * static_cast<float>(members.size() + 1);
      members.emplace_back(std::move(values), 1).tensor_starts = {1, 700, 701, 39999};
    }
    RoundTable table(members, std::vector<bool>(3, true), 1e6, codec);
    table.run(random);
    for (std::size_t i = 0; i < 3; ++i) ASSERT_TRUE(table[i].finished());
    judge(table);
    for (const std::size_t i : {0U, 700U, 39999U}) {
      EXPECT_NEAR(table.result(0).values[i], 2e-4, 4e-6) << name_of(codec) << ", " << i;
    }
  }
}

// An owner's residual is that of the whole group, and is encoded again when another member owns
// the chunk. That must not make it grow.
TEST(ReducerCodec, ResidualsStayBoundedWhenOwnersAndCodecsChange) {
  constexpr std::size_t count = 4;
  constexpr std::size_t elements = 1024;
  Random random(13);
  auto members = ordinary_members(count, elements, random);
  for (std::size_t step = 0; step < 200; ++step) {
    const auto fresh = ordinary_members(count, elements, random);
    for (std::size_t i = 0; i < count; ++i) {
      members[i].values = fresh[i].values;
      members[i].tensor_starts = {3, 300};
    }
    const Codec codec = step < 20 ? lossy[step % lossy.size()] : Codec::int1;
    RoundTable table(members, std::vector<bool>(count, true), 1e6, codec);
    table.run(random);
    const auto before = mass_of(members);
    members = results_of(table);
    const auto after = mass_of(members);
    for (std::size_t i = 0; i < elements; ++i) ASSERT_NEAR(before[i], after[i], 1e-4);
    std::rotate(members.begin(), members.begin() + 1, members.end());
  }
  double squares = 0;
  for (const float residual : members[0].residuals) squares += residual * residual;
  EXPECT_LT(std::sqrt(squares / elements), 4);
}

TEST(ReducerCodec, FramesAreAsShortAsTheCodecSays) {
  Random random(6);
  std::array<std::uint64_t, all_codecs.size()> bytes{};
  for (const Codec codec : all_codecs) {
    RoundTable table(ordinary_members(4, 1 << 16, random), std::vector<bool>(4, true), 1e6, codec);
    table.run(random);
    const std::size_t headers =
        ChunkLayout(1 << 16).count() * (contribution_header_size + result_header_size);
    std::uint64_t values = 0;
    const ChunkLayout layout(1 << 16);
    for (std::size_t chunk = 0; chunk < layout.count(); ++chunk) {
      values += 2 * encoded_size(codec, layout.size(chunk));
    }
    for (std::size_t i = 0; i < 4; ++i) {
      bytes[static_cast<std::size_t>(codec)] += table[i].counters().bytes_sent;
    }
    EXPECT_EQ(bytes[static_cast<std::size_t>(codec)], 3 * (values + headers));
  }
  EXPECT_LT(bytes[1], 0.52 * static_cast<double>(bytes[0]));
  EXPECT_EQ(bytes[1], bytes[2]);
  EXPECT_LT(bytes[3], 0.28 * static_cast<double>(bytes[0]));
  EXPECT_LT(bytes[4], 0.16 * static_cast<double>(bytes[0]));
}

TEST(ReducerCodec, WhatIsNotFiniteIsRefusedWithEveryCodec) {
  for (const Codec codec : all_codecs) {
    for (const float bad : {std::numeric_limits<float>::quiet_NaN(), -INFINITY}) {
      Random random(10);
      auto members = ordinary_members(3, 2000, random);
      members[1].values = std::vector<float>(2000, bad);
      RoundTable table(members, std::vector<bool>(3, true), 1e6, codec);
      table.finish(random);
      for (const std::size_t member : {0u, 2u}) {
        ASSERT_TRUE(table[member].finished()) << name_of(codec);
        ASSERT_EQ(table[member].losses().size(), 1u);
        EXPECT_EQ(table[member].losses()[0].reason, LossReason::refused);
        for (const float value : table.result(member).values) ASSERT_TRUE(std::isfinite(value));
      }
    }
  }
}

// A foreign result of hardly any weight: what is owed stays as small as what was rounded off.
TEST(ReducerCodec, AnAbsurdWeightOfAResultOwesNothingAbsurd) {
  Random random(11);
  for (const Codec codec : lossy) {
    for (const double weight : {1e-20, 1e-300}) {
      RoundTable table(ordinary_members(2, 1, random), std::vector<bool>{true, false}, 1e6, codec);
      table.collect();  // its contribution is on its way
      ChunkHeader header;
      header.kind = ChunkKind::result;
      header.codec = codec;
      header.round = table_round();
      header.weight = weight;
      header.contributors = MemberSet(0b11);
      table[1].receive(0, encode_chunk(header, std::vector{0.5f}), table.now);
      ASSERT_TRUE(table[1].finished()) << name_of(codec);
      const float owed = table.result(1).residuals[0];
      EXPECT_NE(owed, 0) << name_of(codec);
      EXPECT_LE(std::fabs(owed), 3 * encoding_error(codec, 1, 1)) << name_of(codec);
    }
  }
}

// What is owed from the step before weighs something else than the values, and is multiplied where
// it is read.
TEST(ReducerCodec, WhatIsOwedCountsAsMuchWhateverTheValuesWeigh) {
  Random random(14);
  constexpr double owed = 2;
  for (const Codec codec : lossy) {
    auto members = ordinary_members(3, 2000, random);
    auto plain = members;
    for (std::size_t i = 0; i < members.size(); ++i) {
      std::vector<float> residuals(2000, 0.01f);
      members[i].residuals = residuals;
      members[i].residual_weights.assign(members[i].weights.size(), owed);
      const auto factor = static_cast<float>(owed / plain[i].weights[0]);
      for (float& residual : residuals) residual *= factor;
      plain[i].residuals = std::move(residuals);
    }
    RoundTable table(members, std::vector<bool>(3, true), 1e6, codec);
    RoundTable other(plain, std::vector<bool>(3, true), 1e6, codec);
    table.run(random);
    other.run(random);
    judge(other);
    for (std::size_t i = 0; i < members.size(); ++i) {
      EXPECT_EQ(table.result(i).values, other.result(i).values) << name_of(codec);
      EXPECT_EQ(table.result(i).residuals, other.result(i).residuals) << name_of(codec);
      EXPECT_TRUE(table.result(i).residual_weights.empty());
    }
  }
}

// Beside so much that is owed the values of a peer that has hardly worked would be lost.
TEST(ReducerCodec, WhatIsOwedIsForgivenToWhoIsMuchLighter) {
  Random random(15);
  for (const Codec codec : lossy) {
    auto members = ordinary_members(2, 300, random);
    members[1].weights = {1e-6, 1e-6};
    const auto plain = members;
    members[1].residuals = std::vector<float>(300, 100.0f);
    members[1].residual_weights = {1, 1};
    RoundTable table(members, std::vector<bool>(2, true), 1e6, codec);
    RoundTable other(plain, std::vector<bool>(2, true), 1e6, codec);
    table.run(random);
    other.run(random);
    for (std::size_t i = 0; i < 2; ++i) {
      EXPECT_EQ(table.result(i).values, other.result(i).values) << name_of(codec);
      EXPECT_EQ(table.result(i).residuals, other.result(i).residuals) << name_of(codec);
    }
  }
}

Member owing(float residual, double weight) {
  Member member(std::vector{0.5f}, weight);
  member.residuals = std::vector{residual};
  return member;
}

// What the member holds after a round without it, whose mean is 0.5 and weighs so much.
Member left_out(const Member& member, double weight, Codec codec) {
  RoundTable table({member, member}, {true, false}, 1e6, codec);
  ChunkHeader header;
  header.kind = ChunkKind::result;
  header.codec = codec;
  header.round = table_round();
  header.weight = weight;
  header.contributors = MemberSet(0b01);
  table[1].receive(0, encode_chunk(header, std::vector{0.5f}), table.now);
  return table.result(1);
}

// The group's mean weighs more than it did, and what it owes weighs the same afterwards.
TEST(ReducerCodec, WhoIsLeftOutOwesWhatItDid) {
  for (const Codec codec : lossy) {
    const Member after = left_out(owing(0.25f, 1), 4, codec);
    EXPECT_EQ(after.weights[0], 4);
    EXPECT_EQ(after.residuals[0], 0.25f / 4) << name_of(codec);
  }
}

// It would owe a thousand times as much, and bring that to the next round with the weight of all.
TEST(ReducerCodec, AStrongMemberThatWasLeftOutSpoilsNoMeanOfWeakOnes) {
  Random random(12);
  for (const Codec codec : lossy) {
    const auto error = static_cast<float>(encoding_error(codec, 0.5f, 0.5f));
    const Member strong = left_out(owing(error, 1000), 1, codec);
    RoundTable next({strong, owing(0, 1)}, {true, true}, 1e6, codec);
    next.run(random);
    EXPECT_NEAR(next.result(1).values[0], 0.5, 3 * error) << name_of(codec);
  }
}

// A member lets a ballot say that it holds the other one's slice, and invents a mean of that one's
// own values. What is owed afterwards was never written, and goes out with the next contribution.
TEST(ReducerCodec, AMeanInItsOwnNameThatItNeverMadeLeavesWhatAMemberOwes) {
  Random random(13);
  auto members = ordinary_members(2, 4, random);
  members[0].residuals = std::vector{0.25f, 0.5f, 0.75f, 1.0f};
  members[0].weights = {1};
  RoundTable table(members, std::vector<bool>{true, false}, 1e6, Codec::int8);
  const MemberSet both(0b11);
  const Ballot ballot{1, 1};
  const auto tell = [&](auto content) {
    table[0].receive(1, encode(ReduceNote{table_round(), ballot, std::move(content)}), table.now);
  };
  tell(TakeStock{both});
  tell(Install{both, {{0, ChunkSet(1)}, {1, ChunkSet(1, true)}}});
  ChunkHeader header;
  header.kind = ChunkKind::result;
  header.codec = Codec::int8;
  header.round = table_round();
  header.weight = 1;
  header.contributors = MemberSet(0b01);
  table[0].receive(1, encode_chunk(header, std::vector<float>(4, 0.5f)), table.now);
  ASSERT_TRUE(table[0].finished());
  EXPECT_EQ(table.result(0).residuals, members[0].residuals);
}

// Rounds one after the other: what every member is owed is in its residuals.
TEST(ReducerCodec, WhatIsRoundedOffStaysInTheSumOfAll) {
  Random random(7);
  for (const Codec codec : lossy) {
    auto members = ordinary_members(4, 2000, random);
    for (Member& member : members) member.residuals = std::vector<float>(2000);
    const auto before = mass_of(members);
    for (int round = 0; round < 8; ++round) {
      RoundTable table(members, std::vector<bool>(4, true), 1e6, codec);
      table.run(random);
      judge(table);
      members = results_of(table);
      const auto after = mass_of(members);
      for (std::size_t i = 0; i < after.size(); ++i) ASSERT_NEAR(after[i], before[i], 1e-5);
    }
    double owed = 0;
    for (const Member& member : members) {
      for (const float residual : member.residuals)
        owed = std::max(owed, std::fabs(0.0 + residual));
    }
    EXPECT_GT(owed, 0) << name_of(codec) << " rounds nothing off";
    EXPECT_LT(owed, 8 * encoding_error(codec, 1, 1)) << "and it does not pile up";
  }
}

// The mean over many rounds comes closer to the truth than any one round could.
TEST(ReducerCodec, ErrorFeedbackMakesTheMeanOfManyRoundsExact) {
  Random random(8);
  const auto gradients = ordinary_members(4, 512, random);
  for (const Codec codec : lossy) {
    std::vector<double> sums(512);
    auto members = gradients;
    for (Member& member : members) member.residuals = std::vector<float>(512);
    // int1 sends a block's largest value in full only once its residual has raised the scale.
    const int rounds = codec == Codec::int1 ? 4000 : 200;
    for (int round = 0; round < rounds; ++round) {
      RoundTable table(members, std::vector<bool>(4, true), 1e6, codec);
      table.run(random);
      const auto results = results_of(table);
      for (std::size_t i = 0; i < 512; ++i) sums[i] += results[0].values[i] / rounds;
      for (std::size_t i = 0; i < 4; ++i) {
        // The same gradients again, as heavy as they were.
        const double share = results[i].weights[0] / gradients[i].weights[0];
        members[i] = gradients[i];
        std::vector<float> residuals = results[i].residuals.copied();
        for (float& residual : residuals) residual *= static_cast<float>(share);
        members[i].residuals = std::move(residuals);
      }
    }
    double weight = 0;
    for (const Member& member : gradients) weight += member.weights[0];
    const auto mass = mass_of(gradients);
    for (std::size_t i = 0; i < 512; ++i) {
      ASSERT_NEAR(sums[i], mass[i] / weight, encoding_error(codec, 1, 1) / 20) << name_of(codec);
    }
  }
}

}  // namespace
}  // namespace moshpit
