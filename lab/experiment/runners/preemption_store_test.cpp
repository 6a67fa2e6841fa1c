#include "lab/experiment/runners/preemption_store.hpp"

#include <fstream>
#include <functional>
#include <gtest/gtest.h>
#include <vector>

#include "app/system/temporary_folder.hpp"

namespace moshpit {
namespace {

namespace fs = std::filesystem;

class KeptPreemption : public testing::Test {
 protected:
  KeptPreemption() {
    write_text("Peers meet.");
    plan.data = folder.string();
    plan.devices = {{0.5, 8, "2M/4M"}, {0.25, 4, ""}};
    PreemptionOutcome outcome;
    outcome.curve = {{64, 1.5, 7.25}};
    outcome.counts.samples = 64;
    outcome.losses = {5.5, 6.5};
    outcome.kills = 19;
    opened().add(plan, outcome);
  }

  void write_text(const char* first) const {
    std::ofstream(folder / "one.txt") << first << " They average. They part.\n";
  }
  // Among the data, as with `--data .`
  PreemptionStore opened() const { return PreemptionStore::open(folder / "results", plan).value(); }

  const TemporaryFolder temporary{"moshpit-kept"};
  const fs::path folder = temporary.path().value();
  PreemptionPlan plan;
};

TEST_F(KeptPreemption, IsFoundAsItCameOut) {
  const auto found = opened().find(plan);
  ASSERT_TRUE(found);
  EXPECT_EQ(found->curve.at(0).loss, 7.25);
  EXPECT_EQ(found->counts.samples, 64);
  EXPECT_EQ(found->loss(), 6);
  EXPECT_EQ(found->kills, 19u);
}

TEST_F(KeptPreemption, IsNotFoundForAnotherPlan) {
  const std::vector<std::function<void(PreemptionPlan&)>> changes{
      [](PreemptionPlan& other) { other.settings.rate *= 2; },
      [](PreemptionPlan& other) { other.devices.pop_back(); },
      [](PreemptionPlan& other) { other.devices[1].effort = 1; },
      [](PreemptionPlan& other) { ++other.devices[1].batch; },
      [](PreemptionPlan& other) { other.devices[1].bandwidth = "1M/1M"; },
      [](PreemptionPlan& other) { ++other.steps; },
      [](PreemptionPlan& other) { ++other.target_batch; },
      [](PreemptionPlan& other) { ++other.kill_every; },
      [](PreemptionPlan& other) { ++other.away; },
      [](PreemptionPlan& other) { ++other.seed; }};
  const PreemptionStore store = opened();
  for (std::size_t i = 0; i < changes.size(); ++i) {
    PreemptionPlan other = plan;
    changes[i](other);
    EXPECT_FALSE(store.find(other)) << i;
  }
}

TEST_F(KeptPreemption, IsNotFoundForAnotherText) {
  write_text("Peers wait.");
  EXPECT_FALSE(opened().find(plan));
  write_text("Peers meet.");
  EXPECT_TRUE(opened().find(plan));
}

}  // namespace
}  // namespace moshpit
