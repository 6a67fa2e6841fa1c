// What a round makes of lines that are slow, full or dead. Simulated links take every frame in one
// piece and tell nothing of parts, so some here are of the tests' own making.
#include "reduce/round.hpp"

#include <algorithm>
#include <cstring>
#include <functional>
#include <gtest/gtest.h>
#include <map>
#include <memory>
#include <utility>
#include <vector>

#include "sim/swarm/wrapped_transport.hpp"
#include "test/support/round_world.hpp"
#include "wire/chunk.hpp"

namespace moshpit {
namespace {

using namespace std::chrono_literals;

// Chunks stay in the link, in the pieces that they came in.
class FullLink final : public sim::WrappedLink {
 public:
  FullLink(std::unique_ptr<Link> real, Loop& loop, std::vector<Frame>& waiting)
      : WrappedLink(std::move(real)), loop_(loop), waiting_(waiting) {}

  void send(Frame frame, Priority priority) override {
    if (priority == Priority::control) return WrappedLink::send(std::move(frame), priority);
    backlog_ += frame.size();
    waiting_.push_back(std::move(frame));
  }
  std::size_t backlog() const override { return backlog_; }
  Task<bool> drained(std::size_t, Time deadline) override {
    co_await loop_.sleep_until(deadline);
    co_return false;
  }

 private:
  Loop& loop_;
  std::vector<Frame>& waiting_;
  std::size_t backlog_ = 0;
};

// At every moment a part of a frame has just come.
class SlowLink : public sim::WrappedLink {
 public:
  SlowLink(std::unique_ptr<Link> real, Loop& loop) : WrappedLink(std::move(real)), loop_(loop) {}

  Time last_moved() const override { return loop_.now(); }
  bool reads_slowly() const override { return true; }

 protected:
  Loop& loop_;
};

// The frame after the greeting takes an hour, and pings wait behind it.
class EndlessFrameLink final : public SlowLink {
 public:
  using SlowLink::SlowLink;

  Task<std::optional<Bytes>> receive() override {
    if (std::exchange(is_greeted_, true)) co_await loop_.sleep_for(1h);
    auto frame = co_await SlowLink::receive();
    co_return frame;
  }

 private:
  bool is_greeted_ = false;
};

using MakeLink = std::function<std::unique_ptr<Link>(std::unique_ptr<Link>, Loop&)>;

// Whoever dials gets a link of the test's making.
class TestTransport final : public Transport {
 public:
  TestTransport(sim::Host& host, MakeLink make)
      : loop_(host.loop()), real_(host.transport()), make_(std::move(make)) {}

  std::vector<Address> addresses() const override { return real_.addresses(); }
  Task<Result<std::unique_ptr<Link>>> dial(Address address, std::optional<PeerId> expected,
                                           Time deadline) override {
    return real_.dial(std::move(address), expected, deadline);
  }
  std::unique_ptr<PunchPort> open_port(const Address& /*helper*/) override { return nullptr; }
  Digest new_secret() override { return {}; }
  Task<std::unique_ptr<Link>> accept() override {
    auto link = co_await real_.accept();
    if (link) link = make_(std::move(link), loop_);
    co_return link;
  }

 private:
  Loop& loop_;
  Transport& real_;
  MakeLink make_;
};

struct TestMember {
  TestMember(sim::Host& host, const Member& before, MakeLink make)
      : transport(host, std::move(make)), member(host, before, transport) {}

  TestTransport transport;
  RoundMember member;
};

// The first member has such links. All others dial it.
void introduce(RoundWorld& group, MakeLink make) {
  sim::Host& host = group.world.host(0);
  host.crash();
  host.restart();
  group.peers[0] = &host.start<TestMember>(host, group.before[0], std::move(make)).member;
  group.introduce();
}

// What waits on the full links of the first member to the third and the fourth one.
using Waiting = std::map<PeerId, std::vector<Frame>>;

MakeLink full_to_the_last_two(const RoundWorld& group, Waiting& waiting) {
  return [&](std::unique_ptr<Link> link, Loop& loop) -> std::unique_ptr<Link> {
    const PeerId peer = link->peer();
    if (peer == group.members[1].id) return link;
    return std::make_unique<FullLink>(std::move(link), loop, waiting[peer]);
  };
}

bool has_returned(const RoundWorld& group, std::size_t member) {
  return group.peers[member]->report.has_value();
}

// The first two own half of the vector each.
TEST(Round, WhatWaitsForSlowMembersKeepsNoVectorInMemory) {
  Waiting waiting;
  RoundWorld group(1, 4, 1'000'000, {}, {2, 3});
  introduce(group, full_to_the_last_two(group, waiting));
  group.begin();
  ASSERT_TRUE(
      group.world.run_until([&] { return has_returned(group, 0); }, group.world.now() + 5s));
  const std::vector<Frame>& one = waiting[group.members[2].id];
  const std::vector<Frame>& other = waiting[group.members[3].id];
  ASSERT_EQ(one.size(), 32u);
  ASSERT_EQ(other.size(), 32u);

  const Member after = group.after(0);
  const auto shares_it = [&](const Frame& frame) {
    const void* values = frame.parts()[1].data();
    return after.values.begin() <= values && values < after.values.end();
  };
  EXPECT_LE(std::ranges::count_if(one, shares_it), 10) << "those of two windows";
  const ByteView last = one.back().parts()[1];
  EXPECT_EQ(last.data(), other.back().parts()[1].data()) << "there is one copy for both";
  const auto chunk = decode_chunk(last);
  ASSERT_TRUE(chunk);
  const float* mean = after.values.begin() + after.values.size() / 64 * chunk->header.chunk;
  EXPECT_EQ(0, std::memcmp(mean, chunk->values.data(), chunk->values.size()));
}

// The first one owns the whole vector, and is killed when only the second has all results. The
// fourth never had a reason to say anything to the second.
TEST(Round, WhoHoldsWhatOthersLackHandsAllOfItOn) {
  Waiting waiting;
  sim::NetworkModel even;
  even.latency_min = even.latency_max = 2ms;
  RoundWorld group(1, 4, 3'000'000, even);
  group.bandwidths = {80'000'000, 10'000'000, 10'000'000, 10'000'000};
  introduce(group, full_to_the_last_two(group, waiting));
  group.begin();
  ASSERT_TRUE(
      group.world.run_until([&] { return has_returned(group, 1); }, group.world.now() + 5s));
  ASSERT_FALSE(has_returned(group, 2) || has_returned(group, 3));
  group.world.host(0).crash();
  ASSERT_TRUE(group.finish(30s));
  for (const std::size_t member : {2u, 3u}) {
    const RoundReport& report = *group.peers[member]->report;
    EXPECT_EQ(report.view, MemberSet(0b1110)) << "member " << member;
    EXPECT_EQ(report.take_overs, 1u);
    EXPECT_EQ(group.after(member).values, group.after(1).values);
  }
}

TEST(Round, AMemberThatReadsALongFrameKeepsItsLink) {
  RoundWorld group(1, 2, 5000);
  introduce(group, [](std::unique_ptr<Link> link, Loop& loop) -> std::unique_ptr<Link> {
    return std::make_unique<EndlessFrameLink>(std::move(link), loop);
  });
  group.world.run_until(group.world.now() + 20s);
  EXPECT_TRUE(group.peers[1]->network.connected(group.members[0].id));
}

TEST(Round, AMemberWithoutALinkIsUnreachableAndAFrozenOneIsSilent) {
  for (const bool has_link : {false, true}) {
    RoundWorld group(1, 2, 5000);
    sim::Host& other = group.world.host(1);
    if (has_link) group.introduce();
    has_link ? other.freeze() : group.world.cut(group.world.host(0), other);
    group.begin();
    ASSERT_TRUE(group.finish(1min));
    ASSERT_EQ(group.peers[0]->report->lost.size(), 1u);
    const LostPeer& lost = group.peers[0]->report->lost.front();
    EXPECT_EQ(lost.reason, has_link ? LossReason::silent : LossReason::unreachable);
    if (has_link) continue;
    EXPECT_EQ(lost.sentence, "unreachable at " + other.address().text());
    EXPECT_EQ(lost.addresses, std::vector{other.address().text()});
  }
}

TEST(Round, WhoseFrameIsStillComingIsNotSilent) {
  RoundWorld group(1, 2, 5000);
  introduce(group, [](std::unique_ptr<Link> link, Loop& loop) {
    return std::make_unique<SlowLink>(std::move(link), loop);
  });
  group.begin();  // now both know how long a round trip takes
  ASSERT_TRUE(group.finish(5s));
  group.world.cut_one_way(group.world.host(1), group.world.host(0));
  group.begin(1);
  group.world.run_until(group.world.now() + 21ms);
  const Duration silence = group.peers[0]->limits->silence;
  group.world.run_until(group.world.now() + silence + silence / 4);
  group.world.heal();
  ASSERT_TRUE(group.finish(5s));
  for (const RoundMember* peer : group.peers) {
    EXPECT_EQ(peer->report->view, MemberSet(0b11));
    EXPECT_TRUE(peer->report->lost.empty());
  }
}

}  // namespace
}  // namespace moshpit
