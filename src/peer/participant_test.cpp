// Participants in the simulated world: how a newcomer becomes a member.
#include "peer/participant.hpp"

#include <algorithm>
#include <gtest/gtest.h>
#include <limits>
#include <memory>
#include <string>
#include <vector>

#include "test/support/test_company.hpp"

namespace moshpit {
namespace {

using namespace std::chrono_literals;

TEST(Participant, ANewcomerLearnsThePlanAndTakesAPlace) {
  Company company(10);
  Member& newcomer = company.add();
  ASSERT_TRUE(newcomer.joined && newcomer.joined->ok());
  EXPECT_EQ(newcomer.participant.plan(), plan_of(10));
  EXPECT_NE(newcomer.participant.averager().place(), "");
}

TEST(Participant, AnotherModelIsRefusedInOneSentence) {
  Company company(10);
  auto application = company.application();
  application.model = "large";
  Member& stranger = company.add(application);
  ASSERT_TRUE(stranger.joined && !stranger.joined->ok());
  const Error& error = stranger.joined->error();
  EXPECT_EQ(error.code(), ErrorCode::incompatible);
  EXPECT_NE(error.message().find("'small'"), std::string::npos) << error.message();
  EXPECT_NE(error.message().find("'large'"), std::string::npos) << error.message();
  EXPECT_FALSE(stranger.participant.is_member());
  EXPECT_TRUE(company.add().joined->ok()) << "others were disturbed";
}

TEST(Participant, AModelOfAnotherSizeIsRefused) {
  Company company(10);
  auto application = company.application();
  application.elements = 11;
  Member& stranger = company.add(application);
  ASSERT_TRUE(stranger.joined && !stranger.joined->ok());
  EXPECT_EQ(stranger.joined->error().code(), ErrorCode::incompatible);
}

TEST(Participant, AnyAddressOfTheInviteServes) {
  Company company(10);
  ASSERT_TRUE(company.add().joined->ok());
  company.world.host(0).crash();
  auto application = company.application();
  application.addresses.push_back(company.world.host(1).address());
  EXPECT_TRUE(company.add(application).joined->ok());
}

TEST(Participant, WhoIsANewcomerItselfIsNoWayIn) {
  Company company(10);
  sim::Host& host = company.world.add_host();
  host.start<Member>(host);  // knows no plan yet
  auto application = company.application();
  application.addresses.insert(application.addresses.begin(), host.address());
  EXPECT_TRUE(company.add(application).joined->ok());
}

TEST(Participant, WithoutAnybodyThereTheSentenceNamesTheAddresses) {
  Company company(10);
  const std::string address = company.world.host(0).address().text();
  company.world.host(0).crash();
  Member& stranger = company.add();
  ASSERT_TRUE(stranger.joined && !stranger.joined->ok());
  EXPECT_EQ(stranger.joined->error().code(), ErrorCode::unreachable);
  EXPECT_NE(stranger.joined->error().message().find(address), std::string::npos);
}

TEST(Participant, MembersSeeWhatTheOthersPublish) {
  Company company(10);
  Member& other = company.add();
  other.publish(42);
  company.world.run_until(company.world.now() + 2s);
  company.first->look_around();
  ASSERT_TRUE(company.world.run_until([&] { return company.first->members.has_value(); },
                                      company.world.now() + 10s));
  ASSERT_EQ(company.first->members->size(), 1u);
  EXPECT_EQ(company.first->members->front().id, company.world.host(1).id());
  EXPECT_EQ(company.first->members->front().local_steps, 42u);
  EXPECT_EQ(company.first->members->front().loss, 0.5);
}

TEST(Participant, MembersTellByADigestWhetherTheyHoldTheSame) {
  Company company(10);
  const std::vector<Member*> others{&company.add(), &company.add(), &company.add()};
  for (Member* other : others) other->publish(1);
  company.world.run_until(company.world.now() + 2s);
  for (Member* other : others) {
    const std::vector<float> state(10, other == others.back() ? 2.0f : 1.0f);
    other->participant.offer_state(7, HashedState(state));
  }
  company.world.run_until(company.world.now() + 2s);
  company.first->look_around();
  ASSERT_TRUE(company.world.run_until([&] { return company.first->members.has_value(); },
                                      company.world.now() + 10s));
  std::map<PeerId, std::uint64_t> digests;
  for (const MemberStatus& member : *company.first->members) {
    EXPECT_EQ(member.state_step, 7u);
    digests[member.id] = member.state_digest;
  }
  const auto of = [&](std::size_t host) { return digests.at(company.world.host(host).id()); };
  EXPECT_EQ(of(1), of(2));
  EXPECT_NE(of(1), of(3));
}

// After every batch of a small model, that is.
TEST(Participant, WhatIsPublishedOftenIsToldNowAndThen) {
  Company company(10);
  Member& other = company.add();
  other.publish(0);
  const std::uint64_t before = other.participant.directory().counters().questions;
  for (int i = 1; i <= 10'000; ++i) {
    company.world.at(company.world.now() + i * 100us,
                     [&other, i] { other.participant.publish(static_cast<std::uint64_t>(i), 0); });
  }
  company.world.run_until(company.world.now() + 2s);
  EXPECT_LT(other.participant.directory().counters().questions - before, 40u);
  company.first->look_around();
  ASSERT_TRUE(company.world.run_until([&] { return company.first->members.has_value(); },
                                      company.world.now() + 10s));
  EXPECT_EQ(company.first->members->front().local_steps, 10'000u);
}

Task<> enter(Member& member, std::vector<Contact> known) {
  [[maybe_unused]] const auto entered = co_await member.participant.directory().bootstrap(known);
}

// So many who watch a run, all in its directory.
struct Audience {
  Audience(std::size_t size, const RunPlan& plan) : world(1) {
    std::vector<Contact> first;
    for (std::size_t i = 0; i < size; ++i) {
      sim::Host& host = world.add_host();
      members.push_back(&host.start<Member>(host));
      members.back()->participant.found(plan, std::nullopt, 0, true);
      entries.push_back(std::make_unique<TaskGroup>(host.loop()));
      entries.back()->spawn(enter(*members.back(), first));
      if (first.empty()) first = {members.front()->participant.network().self()};
    }
    world.run_until(Time{} + 6s);
  }

  sim::World world;
  std::vector<Member*> members;
  std::vector<std::unique_ptr<TaskGroup>> entries;
};

// It is told to a few, and they have links to some of the others only.
TEST(Participant, TheMoreThereAreTheLessOftenEachTells) {
  Audience audience(30, plan_of(10));
  Member& one = *audience.members.back();
  const Time begins = audience.world.now();
  for (int i = 1; i <= 200; ++i) {
    audience.world.at(begins + i * 100ms, [&one] { one.participant.publish(1, 0); });
  }
  const std::uint64_t before = one.participant.directory().counters().walks;
  one.publish(0);
  audience.world.run_until(begins + 20s);
  EXPECT_LE(one.participant.directory().counters().walks - before, 20u);
}

TEST(Participant, InALargeCollectiveRunAFewWatchTheBatch) {
  RunPlan plan = plan_of(10);
  plan.mode = TrainingMode::collective;
  plan.changes = 4;
  plan.target_batch = 1e6;
  Audience audience(100, plan);
  for (Member* member : audience.members) {
    member->participant.note_work(1, 1);
    member->publish(0);
  }
  audience.world.run_until(audience.world.now() + 6s);
  const auto watching = std::ranges::count_if(audience.members, [](Member* member) {
    return member->participant.run_progress().peers > 1;
  });
  EXPECT_GT(watching, 0);
  EXPECT_LT(watching, 50);
}

TEST(Participant, WhoLeavesIsNoMemberAnyMore) {
  Company company(10);
  Member& other = company.add();
  other.publish(42);
  company.world.run_until(company.world.now() + 2s);
  other.leave();
  company.world.run_until(company.world.now() + 1s);
  company.first->look_around();
  ASSERT_TRUE(company.world.run_until([&] { return company.first->members.has_value(); },
                                      company.world.now() + 10s));
  EXPECT_TRUE(company.first->members->empty());
}

TEST(Participant, AFrozenPeerIsDisconnectedWhileTheOtherKeepsAveraging) {
  RunPlan plan = plan_of(1000);
  plan.grid = Grid::create(2, 1).value();
  plan.steps = 0;
  Company company(plan);
  const std::vector<Member*> members{company.first, &company.add()};
  average_all(company, members);
  company.world.run_until(company.world.now() + 10s);
  const auto alone = [&] { return company.first->participant.network().connected_peers().empty(); };
  ASSERT_FALSE(alone());
  company.world.host(1).freeze();
  EXPECT_TRUE(company.world.run_until(alone, company.world.now() + 20s));
}

TEST(Participant, WhomNobodyCanDialTakesPartWithoutAddresses) {
  Company company(10);
  company.add();
  const Time comes = company.world.now();
  Member& newcomer = company.add(company.application(), {.outbound_only = true, .unaware = true});
  ASSERT_TRUE(newcomer.joined && newcomer.joined->ok());
  EXPECT_LT(company.world.now() - comes, 8s);
  EXPECT_NE(newcomer.participant.advice(), "");
  EXPECT_TRUE(newcomer.participant.network().self().addresses.empty());
  newcomer.publish(1);
  company.world.run_until(company.world.now() + 2s);
  company.first->look_around();
  ASSERT_TRUE(company.world.run_until([&] { return company.first->members.has_value(); },
                                      company.world.now() + 10s));
  ASSERT_EQ(company.first->members->size(), 1u);
  EXPECT_TRUE(company.first->members->front().addresses.empty());
}

// As when only those in the same house can dial it.
TEST(Participant, WhoBelievesThatNobodyCanDialItStillLetsOthersIn) {
  Company company(10);
  company.first->participant.network().advertise(false);
  EXPECT_TRUE(company.add().joined->ok());
}

TEST(Participant, WhoCanBeDialledGoesOnToSayWhere) {
  Company company(10);
  company.add();
  Member& newcomer = company.add();
  EXPECT_EQ(newcomer.participant.advice(), "");
  EXPECT_FALSE(newcomer.participant.network().self().addresses.empty());
}

Task<> meet_at(Member& member, std::uint64_t step, std::optional<bool>& out) {
  const Time deadline = member.participant.network().loop().now() + 60s;
  const bool met = co_await member.participant.meet(step, deadline);
  out = met;
}

// Two that accept no connections have no link: whether the other one lives only its record tells.
TEST(Participant, WhoCannotBeDialledIsAwaitedAsLongAsItsRecordStands) {
  Company company(10);
  Member& quick = company.add(company.application(), {.outbound_only = true});
  Member& slow = company.add(company.application(), {.outbound_only = true});
  ASSERT_TRUE(quick.joined->ok() && slow.joined->ok());
  slow.publish(1);
  company.world.run_until(company.world.now() + 2s);
  std::optional<bool> met;
  TaskGroup meeting(company.world.host(1).loop());
  meeting.spawn(meet_at(quick, 5, met));
  company.world.run_until(company.world.now() + 30s);
  EXPECT_FALSE(met) << "it went on without the other one";
  company.world.host(2).crash();
  company.world.run_until([&] { return met.has_value(); },
                          company.world.now() + Standings::lives(3) + 5s);
  EXPECT_EQ(met, true);
}

// All records may lie with peers that are busy: then nothing is known of anybody.
TEST(Participant, WhoReadsNothingAtAMeetingGoesOnToWait) {
  Company company(10);
  Member& quick = company.add(company.application(), {.outbound_only = true});
  Member& slow = company.add();
  ASSERT_TRUE(quick.joined->ok() && slow.joined->ok());
  slow.publish(1);
  company.world.run_until(company.world.now() + 2s);
  company.world.host(0).freeze();
  company.world.host(2).freeze();
  std::optional<bool> met;
  std::optional<bool> other_met;
  TaskGroup meeting(company.world.host(1).loop());
  meeting.spawn(meet_at(quick, 5, met));
  company.world.run_until(company.world.now() + 2500ms);
  EXPECT_FALSE(met) << "it went on without the other one";
  company.world.host(0).thaw();
  company.world.host(2).thaw();
  TaskGroup late(company.world.host(2).loop());
  late.spawn(meet_at(slow, 5, other_met));
  company.world.run_until([&] { return met.has_value(); }, company.world.now() + 30s);
  EXPECT_EQ(met, true);
}

Task<> average_on(Member& member, StepRequest request, std::optional<StepOutcome>& out) {
  auto outcome = co_await member.participant.average(std::move(request));
  out.emplace(std::move(outcome));
}

// A step of the first two members, with these values of both; what it came to for the first.
std::vector<float> average_of_two(Company& company, Member& other, Averaged what,
                                  const std::vector<float>& values) {
  std::optional<StepOutcome> outcomes[2];
  TaskGroup first(company.world.host(0).loop());
  TaskGroup second(company.world.host(1).loop());
  StepRequest request;
  request.what = what;
  request.values = values;
  first.spawn(average_on(*company.first, request, outcomes[0]));
  second.spawn(average_on(other, request, outcomes[1]));
  company.world.run_until([&] { return outcomes[0] && outcomes[1]; }, company.world.now() + 60s);
  if (!outcomes[0]) return {};
  EXPECT_EQ(outcomes[0]->report.rounds.size(), 1u);
  EXPECT_EQ(outcomes[0]->chunks, std::vector{ChunkOutcome::averaged});
  return outcomes[0]->values.copied();
}

TEST(Participant, WhatRoundingTheStateOwesIsNoBusinessOfChanges) {
  RunPlan plan = plan_of(10);
  plan.mode = TrainingMode::collective;
  plan.grid = Grid::create(2, 1).value();
  plan.changes = 4;
  plan.target_batch = 1;
  plan.state_every = 2;
  plan.codec = Codec::int8;
  plan.state_codec = Codec::bf16;
  Company company(plan);
  Member& other = company.add();
  ASSERT_TRUE(other.joined && other.joined->ok());
  company.world.run_until(company.world.now() + 5s);
  const std::vector<float> nothing(4, 0.0f);
  EXPECT_EQ(average_of_two(company, other, Averaged::change, nothing), nothing);
  const std::vector<float> state(10, 1.003f);
  const auto rounded = average_of_two(company, other, Averaged::state, state);
  ASSERT_EQ(rounded.size(), 10u);
  EXPECT_NE(rounded, state);
  EXPECT_NEAR(rounded[0], state[0], 0x1.0p-8f);
  EXPECT_EQ(average_of_two(company, other, Averaged::change, nothing), nothing);
}

// It comes off the wire, and what it asks for must not end whoever joins.
TEST(PlanAnswer, AWeightLimitThatNoSumCouldBearIsNotRead) {
  PlanAnswer answer;
  answer.plan.grid = Grid::create(2, 1).value();
  answer.plan.model = "a";
  answer.plan.elements = 1;
  EXPECT_TRUE(decode_plan_answer(encode(answer)));
  for (const double limit : {1e301, 0.0, -1.0, std::numeric_limits<double>::infinity()}) {
    answer.plan.weight_limit = limit;
    EXPECT_FALSE(decode_plan_answer(encode(answer))) << limit;
  }
}

}  // namespace
}  // namespace moshpit
