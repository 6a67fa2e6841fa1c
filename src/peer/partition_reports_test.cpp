// Which faults are reported as a partition, and how often.
#include "peer/partition_reports.hpp"

#include <gtest/gtest.h>

#include "base/sanitized.hpp"
#include "test/support/test_company.hpp"

namespace moshpit {
namespace {

using namespace std::chrono_literals;

struct PartitionReporter {
  PartitionReporter(sim::Host& host, Member& member) : tasks(host.loop()) {
    tasks.spawn(report_partitions(member.participant.network(), notices));
  }
  NoticeBoard notices;
  TaskGroup tasks;
};

// Six peers that average. The last one is behind NAT.
class SplitRun {
 public:
  static constexpr std::size_t size = 6;

  explicit SplitRun(std::uint64_t seed) : company_(endless_plan(), {.latency_max = 40ms}, seed) {
    std::vector<Member*> members{company_.first};
    while (members.size() < size) {
      const bool is_hidden = members.size() == size - 1;
      members.push_back(&company_.add(company_.application(), {.outbound_only = is_hidden}));
    }
    average_all(company_, members);
    for (std::size_t i = 0; i < size; ++i) {
      reporters_.push_back(&host(i).start<PartitionReporter>(host(i), *members[i]));
    }
    pass(20s);
  }

  sim::Host& host(std::size_t index) { return company_.world.host(index); }
  void pass(Duration duration) { company_.world.run_until(company_.world.now() + duration); }
  // The first two from the other four.
  void split_for(Duration duration) {
    company_.world.split({&host(0), &host(1)}, {&host(2), &host(3), &host(4), &host(5)});
    pass(duration);
  }
  void heal() { company_.world.heal(); }

  // What the peer has reported since the last call, as in "partition 2, healed 2, ".
  std::string reports_of(std::size_t peer) {
    std::string text;
    EXPECT_TRUE(reporters_.at(peer)->notices.take().empty());  // those are rounds only
    for (const PartitionNotice& notice : reporters_.at(peer)->notices.take_partitions()) {
      text += notice.healed ? "healed " : "partition ";
      text += std::to_string(notice.peers.size()) + ", ";
    }
    return text;
  }

 private:
  static RunPlan endless_plan() {
    RunPlan plan = plan_of(10);
    plan.steps = 0;
    plan.grid = *Grid::parse("8");
    return plan;
  }

  Company company_;
  std::vector<PartitionReporter*> reporters_;
};

TEST(PartitionReports, EveryPeerReportsEachPartitionAndItsHealingOnce) {
  for (std::uint64_t seed = 1; seed <= (sanitized ? 1 : 2); ++seed) {
    SplitRun run(seed);
    for (const Duration lasts : {Duration(30s), Duration(2min)}) {
      SCOPED_TRACE(testing::Message() << "seed " << seed << ", " << seconds(lasts) << " s");
      run.split_for(lasts);
      for (std::size_t i = 0; i < SplitRun::size; ++i) {
        EXPECT_EQ(run.reports_of(i), i < 2 ? "partition 4, " : "partition 2, ") << "peer " << i;
      }
      run.heal();
      run.pass(90s);
      for (std::size_t i = 0; i < SplitRun::size; ++i) {
        EXPECT_EQ(run.reports_of(i), i < 2 ? "healed 4, " : "healed 2, ") << "peer " << i;
      }
    }
  }
}

TEST(PartitionReports, OtherFaultsAreNoPartition) {
  SplitRun run(1);
  run.split_for(6s);
  run.heal();
  run.pass(90s);
  run.host(1).vanish();
  run.pass(90s);
  run.host(2).crash();
  run.host(3).crash();
  run.host(4).freeze();
  run.pass(90s);
  EXPECT_EQ(run.reports_of(0), "");
  EXPECT_EQ(run.reports_of(5), "");
}

TEST(PartitionDetector, HealsWithoutThoseThatDiedMeanwhile) {
  const PeerId survivor{sha256(as_bytes("survivor"))};
  const PeerId dead{sha256(as_bytes("dead"))};
  PartitionDetector detector;
  std::vector<std::string> told;
  for (int second = 0; second < 120; ++second) {
    std::set<PeerId> linked;
    std::set<PeerId> silent;
    (second < 20 ? silent : linked).insert(survivor);
    if (second < 60) silent.insert(dead);
    const auto news = detector.look(linked, silent, Time{} + std::chrono::seconds(second));
    if (news) told.push_back(std::to_string(second) + " " + describe(*news));
  }
  ASSERT_EQ(told.size(), 2u);
  EXPECT_TRUE(told[0].starts_with("12 Network partition: 2 of 3 peers")) << told[0];
  EXPECT_TRUE(told[1].starts_with("32 The network partition has healed after 20 s: 1 of 2"))
      << told[1];
}

}  // namespace
}  // namespace moshpit
