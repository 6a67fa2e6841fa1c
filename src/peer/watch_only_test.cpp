// The watch-only invite, and what the peers of a run let its holder do.
#include <gtest/gtest.h>

#include "moshpit/meeting.hpp"
#include "net/handshake.hpp"
#include "peer/helper_peer.hpp"
#include "peer/step_polling.hpp"
#include "test/support/test_company.hpp"

namespace moshpit {
namespace {

using namespace std::chrono_literals;

// The text was computed in Python from docs/reference/formats.md.
TEST(WatchOnlyInvite, HasTheDocumentedFormat) {
  Invite full{{}, Bytes(Invite::secret_size, std::byte{2}), {"node1:4000"}};
  full.run.bytes.fill(std::byte{1});
  const std::string text =
      "moshpit3:AQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBCHwnTDjmtaLpr-"
      "a5IHjGRwpub2RlMTo0MDAwmsnokA";
  EXPECT_EQ(watch_only_invite(full).text(), text);
  const Invite read = *Invite::parse(text);
  EXPECT_FALSE(is_premade(read));
  EXPECT_EQ(read.run, full.run);
  EXPECT_EQ(watch_only_invite(read).text(), text);
  EXPECT_FALSE(Invite::parse(text.substr(0, text.size() - 1)));
}

TEST(WatchOnlyInvite, KeepsItsMeetingPointsAndAdmitsNoTrainer) {
  const Invite full = *new_invite({"127.0.0.1:4000"});
  const Invite read = *Invite::parse(watch_only_invite(full).text());
  EXPECT_TRUE(is_premade(read));
  EXPECT_EQ(read.addresses, full.addresses);
  EXPECT_NE(read.secret, full.secret);
  const auto peer = meet(read, {}, {});
  ASSERT_FALSE(peer);
  EXPECT_EQ(peer.error().message(), check_full_access(read).error().message());
}

RunPlan plan_of_one_group() {
  RunPlan plan = plan_of(10);
  plan.grid = *Grid::parse("4");
  return plan;
}

// Two members that offer a state and average, and a guest whose program tries all that they do.
struct Visit {
  explicit Visit(const Membership& of_guest) : company(plan_of_one_group()), second(company.add()) {
    sim::World& world = company.world;
    sim::Host& host = world.add_host();
    guest = &host.start<Member>(host, of_guest);
    for (Member* member : {company.first, &second}) {
      member->participant.offer_state(0, HashedState(values_of(10, 1)));
      member->publish(1);
    }
    guest->join(company.application(), 15s);
    world.run_until(world.now() + 15s);
    if (!guest->joined || !*guest->joined) return;
    guest->download(10s);
    company.downloads(*guest);
    guest->publish(1);
    groups = average_all(company, {company.first, &second, guest});
    world.run_until(world.now() + 30s);
    for (Member* member : {company.first, guest}) member->look_around();
    world.run_until(world.now() + 5s);
  }

  Company company;
  Member& second;
  Member* guest = nullptr;
  std::vector<Averaging*> groups;
};

TEST(WatchOnlyPeer, ReadsThePlanAndTheProgressAndNothingElse) {
  for (const bool watches : {false, true}) {
    SCOPED_TRACE(watches ? "watch secret" : "full secret");
    const Visit visit(watches ? as_watcher(membership()) : membership());
    ASSERT_FALSE(visit.groups.empty());
    Member& first = *visit.company.first;
    const std::size_t members = watches ? 2 : 3;
    EXPECT_EQ(visit.guest->participant.plan(), first.participant.plan());
    EXPECT_EQ(visit.guest->members.value().size(), 3u);  // it holds its own record
    EXPECT_EQ(visit.guest->state.value().ok(), !watches);
    EXPECT_EQ(first.members.value().size(), members);
    EXPECT_EQ(first.participant.directory().known_peers().size(), members - 1);
    EXPECT_EQ(std::ranges::max(visit.groups[0]->groups), members);
    EXPECT_EQ(std::ranges::max(visit.groups[2]->groups), watches ? 0 : members);
  }
}

struct StepPoller {
  StepPoller(sim::Host& host, Member& member) : tasks(host.loop()) {
    tasks.spawn(poll_global_step(member.participant));
  }
  TaskGroup tasks;
};

TEST(WatchOnlyPeer, FollowsTheGlobalStep) {
  Company company(10);
  average_all(company, {company.first});
  Membership own = as_watcher(membership());
  own.observer = own.outbound_only = true;
  sim::Host& host = company.world.add_host();
  Member& watcher = host.start<Member>(host, own);
  Application application = company.application();
  application.observer = true;
  watcher.join(application, 15s);
  company.world.run_until(company.world.now() + 5s);
  host.start<StepPoller>(host, watcher);
  company.world.run_until(company.world.now() + 1min);
  const std::uint64_t step = company.first->participant.averager().newest_step();
  EXPECT_GT(step, 20u);
  EXPECT_GE(watcher.participant.averager().newest_step() + 6, step);  // 2 s of steps
}

// Asks the helper on host 0.
class HelperVisitor {
 public:
  HelperVisitor(sim::Host& host, const Membership& own)
      : network_(host.loop(), host.transport(), host.credentials(), own), tasks_(host.loop()) {}

  Bytes ask(sim::World& world, Protocol protocol, Bytes question) {
    const Contact helper{world.host(0).id(), {world.host(0).address()}};
    tasks_.spawn(run(helper, protocol, std::move(question)));
    world.run_until(world.now() + 1s);
    return answer_;
  }

 private:
  Task<> run(Contact helper, Protocol protocol, Bytes question) {
    const Time deadline = network_.loop().now() + 1s;
    const auto answer = co_await network_.ask(helper, protocol, question, deadline);
    answer_ = answer.value();
  }

  Network network_;
  Bytes answer_;
  TaskGroup tasks_;
};

TEST(WatchOnlyPeer, GetsNoServiceOfAHelperAndCannotStartTheRun) {
  for (const bool watches : {false, true}) {
    SCOPED_TRACE(watches ? "watch secret" : "full secret");
    sim::World world(1);
    sim::Host& cloud = world.add_host();
    const HelperPeer::Options options{membership().run, membership().secret, {cloud.address()}};
    cloud.start<HelperPeer>(cloud.loop(), cloud.transport(), cloud.credentials(), options);
    sim::Host& host = world.add_host();
    auto& visitor =
        host.start<HelperVisitor>(host, watches ? as_watcher(membership()) : membership());
    const Bytes dial_me = encode(DialBackQuestion{{host.address()}, 500ms});
    EXPECT_EQ(visitor.ask(world, Protocol::dial_back, dial_me).empty(), watches);
    EXPECT_EQ(visitor.ask(world, Protocol::probe, {}).empty(), watches);
    bool may_start = false;
    for (int i = 0; i < 10; ++i) {
      const Bytes check_in = encode(CheckIn{.role = VisitorRole::candidate});
      const Bytes answer = visitor.ask(world, Protocol::meeting, check_in);
      may_start = may_start || decode_check_in_answer(answer).value().may_start;
    }
    EXPECT_EQ(may_start, !watches);
  }
}

}  // namespace
}  // namespace moshpit
