#include "train/wait_watch.hpp"

#include <algorithm>
#include <chrono>
#include <gtest/gtest.h>
#include <string>
#include <vector>

namespace moshpit {
namespace {

// Steps of a run, all alike. Times are seconds.
struct Pace {
  double computing = 6;
  double averaging = 0;
  double sending = 0;     // of the averaging
  double overlapped = 0;  // of the computing, at most
};

class WatchedRun {
 public:
  explicit WatchedRun(TrainingMode mode, Codec codec = Codec::fp32, std::uint32_t overlap = 0) {
    plan_.mode = mode;
    plan_.codec = codec;
    plan_.period = 30;
    plan_.target_batch = 100;
    plan_.overlap = overlap;
  }

  // Returns all advice, with a line end after each.
  std::string train(int steps, const Pace& pace) {
    StepReport report{0, std::vector<RoundReport>(1), from_seconds(pace.averaging)};
    report.rounds[0].reducing = from_seconds(pace.sending);
    const Duration waited = from_seconds(std::max(0.0, pace.averaging - pace.overlapped));
    std::string all;
    for (int step = 0; step < steps; ++step) {
      now_ += from_seconds(pace.computing) + waited;
      if (const auto advice = watch_.note(plan_, report, waited, now_)) all += *advice + "\n";
    }
    return all;
  }

 private:
  RunPlan plan_;
  WaitWatch watch_;
  Time now_{};
};

TEST(WaitWatch, RecommendsAutoModeOnce) {
  WatchedRun run(TrainingMode::outer);
  EXPECT_EQ(run.train(100, {.averaging = 3.9, .sending = 3.9}),
            "This peer spends 39 % of its time waiting for averaging steps. Start the run in auto "
            "mode, which averages in the background as often as the links allow.\n");
}

TEST(WaitWatch, NamesATargetBatchAndOnlyACodecThatWouldHelp) {
  const Pace pace{.averaging = 3.9, .sending = 3.9};
  const std::string batch =
      "a target batch of 585 samples (now 100) would cut the waiting to a tenth.\n";
  WatchedRun small(TrainingMode::collective, Codec::int4);
  EXPECT_TRUE(small.train(100, pace).ends_with("In collective mode, " + batch));
  WatchedRun large(TrainingMode::collective);
  EXPECT_TRUE(large.train(100, pace).ends_with("the codec int4 or " + batch));
}

TEST(WaitWatch, IsSilentAboutLittleWaitingOneStallAndShortRuns) {
  EXPECT_EQ(WatchedRun(TrainingMode::outer).train(100, {.averaging = 1.4}), "");
  EXPECT_NE(WatchedRun(TrainingMode::outer).train(100, {.averaging = 1.6}), "");
  EXPECT_EQ(WatchedRun(TrainingMode::outer).train(5, {.averaging = 6}), "");
  WatchedRun run(TrainingMode::outer);
  EXPECT_EQ(run.train(5, {}), "");
  EXPECT_EQ(run.train(1, {.averaging = 600}), "");
  EXPECT_EQ(run.train(100, {}), "");
}

}  // namespace
}  // namespace moshpit
