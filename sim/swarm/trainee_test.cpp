// Training over the whole protocol in the simulated world, in all three ways.
#include "sim/swarm/trainee.hpp"

#include <bit>
#include <cstdint>
#include <fmt/format.h>
#include <functional>
#include <gtest/gtest.h>
#include <map>
#include <memory>
#include <vector>

#include "base/hash.hpp"
#include "test/support/training_test_model.hpp"

namespace moshpit::sim {
namespace {

using namespace std::chrono_literals;
using Samples = std::vector<TestModel::Sample>;

// Batches of unequal sizes on devices of unequal speed, and a note of which step was given which.
class LeastSquares final : public Study {
 public:
  LeastSquares(std::uint64_t seed, int slowness)
      : random_(seed), takes_(slowness * (100ms + 20ms * (seed % 5))) {}

  TrainedModel trained() override { return model.trained(); }
  double work() override {
    const Samples part = draw_samples(1 + random_.below(8), random_);
    since_.insert(since_.end(), part.begin(), part.end());
    if (part_++ % parts_ == 0) batch_.clear();
    batch_.insert(batch_.end(), part.begin(), part.end());
    model.compute_gradients(batch_);
    return static_cast<double>(part.size());
  }
  int parts() override { return parts_; }
  Duration takes() override { return takes_; }
  // A batch lasts so many times as long.
  void slow_down(int times, int parts) {
    takes_ *= times;
    parts_ = parts;
  }
  void settled(const StepReport& report, Duration) override {
    most_rounds = std::max(most_rounds, report.rounds.size());
    rounds += report.rounds.size();
    for (const RoundReport& round : report.rounds) rounds_met += round.members.size() > 1 ? 1 : 0;
    const auto averaged = [](const RoundReport& round) {
      return round.outcome == RoundOutcome::averaged && round.chunks[0].contributors[round.self];
    };
    if (weight_ > 0 && std::ranges::any_of(report.rounds, averaged)) ++steps_with_a_say;
  }
  void handed_over(const StepRequest& request) override {
    weight_ = request.weight;
    if (request.what == Averaged::change) given[request.step] = std::exchange(since_, {});
  }

  TestModel model;
  std::map<std::uint64_t, Samples> given;
  std::size_t most_rounds = 0;  // of a step
  std::size_t rounds = 0;
  std::size_t rounds_met = 0;        // in which somebody else was there
  std::size_t steps_with_a_say = 0;  // in which what it brought went into a mean of several

 private:
  Random random_;
  double weight_ = 0;  // of the step under way
  Duration takes_;
  int parts_ = 1;
  int part_ = 0;
  Samples since_;
  Samples batch_;
};

class Course {
 public:
  Course(TrainingMode mode, std::size_t peers, Grid grid, std::uint64_t steps, int slowness = 1,
         const std::function<void(RunPlan&)>& adjust = {})
      : world_(1), slowness_(slowness) {
    TestModel model;
    plan_ = plan_for(model.trained(), mode);
    plan_.grid = grid;
    plan_.model = "least squares";
    plan_.target_batch = 40;
    plan_.period = 4;
    plan_.overlap = mode == TrainingMode::moshpit_sgd ? 4 : 0;
    plan_.state_every = 5;
    plan_.outer_momentum = 0.5;  // the inner optimizer has as much as this problem bears
    plan_.steps = steps;
    if (adjust) adjust(plan_);
    for (std::size_t i = 0; i < peers; ++i) add(false);
    const bool placed = world_.run_until(
        [&] { return std::ranges::all_of(trainees_, [](Trainee* t) { return t->is_placed(); }); },
        Time{} + 60s);
    EXPECT_TRUE(placed);
    for (Trainee* trainee : trainees_) trainee->begin();
  }

  Trainee& add(bool late) {
    const std::size_t index = trainees_.size();
    studies_.push_back(std::make_unique<LeastSquares>(index + 1, slowness_));
    Host& host = world_.add_host();
    TraineeOptions options;
    options.membership = {RunId{sha256(as_bytes("course"))}, to_bytes("secret"), false};
    options.plan = plan_;
    if (index > 0) options.entrance = {world_.host(0).address()};
    if (!late) options.place = index;
    trainees_.push_back(&host.start<Trainee>(host, std::move(options), *studies_.back()));
    return *trainees_.back();
  }

  bool finish(Duration within) {
    return world_.run_until(
        [&] { return std::ranges::all_of(trainees_, [](Trainee* t) { return t->is_finished(); }); },
        world_.now() + within);
  }

  World& world() { return world_; }
  Trainee& trainee(std::size_t index) { return *trainees_[index]; }
  LeastSquares& study(std::size_t index) { return *studies_[index]; }
  std::size_t size() const { return trainees_.size(); }

  std::uint64_t fewest_steps() const { return std::ranges::min(steps()); }
  std::uint64_t most_steps() const { return std::ranges::max(steps()); }

  // Of the steps after one, up to another: those that wait for work. A step of the state follows at
  // once where changes are averaged.
  std::uint64_t steps_of_work(std::uint64_t after, std::uint64_t last) const {
    std::uint64_t count = 0;
    for (std::uint64_t step = after + 1; step <= last; ++step) {
      count += plan_.changes == 0 || averaged_at(plan_, step) == Averaged::change;
    }
    return count;
  }

  // The largest distance between two peers' parameters.
  float spread() const {
    float spread = 0;
    for (std::size_t i = 0; i < TestModel::size; ++i) {
      for (const auto& one : studies_) {
        for (const auto& other : studies_) {
          const float distance = one->model.parameters()[i] - other->model.parameters()[i];
          spread = std::max(spread, std::abs(distance));
        }
      }
    }
    return spread;
  }

  // From y = 0.5 + sum i x_i with inputs of variance 1, which leaves an error of 0.5.
  float error() const {
    float error = 0;
    for (std::size_t i = 0; i < TestModel::size; ++i) {
      const float wanted = static_cast<float>(i);
      error = std::max(error, std::abs(studies_[0]->model.parameters()[i] - wanted));
    }
    return error;
  }

 private:
  std::vector<std::uint64_t> steps() const {
    std::vector<std::uint64_t> steps;
    for (Trainee* trainee : trainees_)
      steps.push_back(trainee->participant().averager().steps_begun());
    return steps;
  }

  // The studies outlive the world, which owns the trainees.
  std::vector<std::unique_ptr<LeastSquares>> studies_;
  World world_;
  int slowness_;
  RunPlan plan_;
  std::vector<Trainee*> trainees_;
};

// To 1e-5 after 20 steps of the optimizer, with unequal batches and d = 2.
TEST(Trainee, ACollectiveBatchOverTheWholeProtocolIsOneLargeBatch) {
  constexpr std::uint64_t steps = 25;  // with those of the state
  Course course(TrainingMode::collective, 9, Grid::create(3, 2).value(), steps);
  ASSERT_TRUE(course.finish(600s));
  TestModel one;
  for (std::uint64_t step = 1; step <= steps; ++step) {
    Samples all;
    for (std::size_t i = 0; i < course.size(); ++i) {
      const Samples& given = course.study(i).given[step];
      all.insert(all.end(), given.begin(), given.end());
    }
    if (all.empty()) continue;  // a step of the state
    one.compute_gradients(all);
    one.step();
  }
  EXPECT_GE(one.optimizer_steps, 20);
  float farthest = 0;
  for (std::size_t i = 0; i < course.size(); ++i) {
    EXPECT_EQ(course.study(i).model.optimizer_steps, one.optimizer_steps);
    for (std::size_t k = 0; k < TestModel::size; ++k) {
      const float distance = std::abs(course.study(i).model.parameters()[k] - one.parameters()[k]);
      EXPECT_LE(distance, 1e-5f);
      farthest = std::max(farthest, distance);
    }
  }
  fmt::print("{:.1e} off one process after {} steps\n", farthest, one.optimizer_steps);
}

TEST(Trainee, EveryWayToTrainComesToTheSameModel) {
  for (const TrainingMode mode : all_modes) {
    Course course(mode, 8, Grid::create(3, 2).value(), 60);
    ASSERT_TRUE(course.finish(600s));
    EXPECT_LT(course.error(), 0.5f) << static_cast<int>(mode);
    EXPECT_LT(course.spread(), 1e-3f) << static_cast<int>(mode);
  }
}

TEST(Trainee, AStepHasAsManyRoundsAsThePlanSays) {
  for (const std::uint32_t rounds : {0u, 1u, 3u}) {
    const auto with_rounds = [rounds](RunPlan& plan) { plan.rounds = rounds; };
    Course course(TrainingMode::collective, 4, Grid::create(2, 2).value(), 8, 1, with_rounds);
    ASSERT_TRUE(course.finish(60s));
    EXPECT_EQ(course.study(0).most_rounds, rounds == 0 ? 2 : rounds);
  }
}

TEST(Trainee, ChangesMayTravelInFourBits) {
  for (const TrainingMode mode : {TrainingMode::collective, TrainingMode::outer}) {
    const auto with_int4 = [](RunPlan& plan) { plan.codec = Codec::int4; };
    Course course(mode, 9, Grid::create(3, 2).value(), 60, 1, with_int4);
    ASSERT_TRUE(course.finish(600s));
    EXPECT_LT(course.error(), 0.5f);
    EXPECT_LT(course.spread(), 1e-5f);
  }
}

// The last steps average the state, so that nobody holds anything but what travelled.
TEST(Trainee, AStateMayTravelRoundedWhereChangesDo) {
  for (const TrainingMode mode : {TrainingMode::collective, TrainingMode::outer}) {
    for (const Codec state_codec : {Codec::fp32, Codec::bf16}) {
      const auto with_codecs = [state_codec](RunPlan& plan) {
        plan.codec = Codec::int8;
        plan.state_codec = state_codec;
      };
      Course course(mode, 9, Grid::create(3, 2).value(), 60, 1, with_codecs);
      ASSERT_TRUE(course.finish(600s));
      EXPECT_LT(course.error(), 0.5f);
      const float apart = state_codec == Codec::bf16 ? 8 * 0x1.0p-7f : 1e-5f;
      EXPECT_LT(course.spread(), apart);
      std::size_t rounded = 0;
      for (const float value : course.study(3).model.parameters()) {
        rounded += (std::bit_cast<std::uint32_t>(value) & 0xffff) == 0;
      }
      EXPECT_EQ(rounded == TestModel::size, state_codec == Codec::bf16) << rounded;
    }
  }
}

// Who joins late downloads the state, follows, and ends up where the others do.
TEST(Trainee, WhoJoinsLateCatchesUp) {
  for (const TrainingMode mode : all_modes) {
    Course course(mode, 5, Grid::create(3, 2).value(), 60);
    const auto begun = [&] { return course.trainee(0).training().steps_begun() >= 20; };
    ASSERT_TRUE(course.world().run_until(begun, course.world().now() + 300s));
    Trainee& late = course.add(true);
    ASSERT_TRUE(course.finish(600s));
    EXPECT_EQ(late.training().standing(), Training::Standing::level);
    EXPECT_LT(course.spread(), 1e-3f) << static_cast<int>(mode);
    EXPECT_GT(late.training().local_steps_given(), 10u);
  }
}

// The state is so small that the download takes no time. The step that is under way when a peer
// comes is without it; its work is in one of the two that follow.
TEST(Trainee, WhoJoinsLateTrainsAtOnceAndCountsWithinTwoSteps) {
  for (const TrainingMode mode : all_modes) {
    for (const Duration comes : {60s, 61s, 62s, 63s, 64s}) {
      Course course(mode, 5, Grid::create(8, 1).value(), 1000, 10);
      World& world = course.world();
      world.run_until(world.now() + comes);
      const Time came = world.now();
      const std::uint64_t at_coming = course.most_steps();
      Trainee& late = course.add(true);
      const auto trains = [&] { return late.trains() && late.training().local_steps() > 0; };
      ASSERT_TRUE(world.run_until(trains, came + 60s));
      const Duration until_first_batch = world.now() - came - course.study(5).takes();
      ASSERT_TRUE(
          world.run_until([&] { return course.study(5).steps_with_a_say > 0; }, came + 60s));
      const std::uint64_t steps = course.steps_of_work(at_coming, late.training().steps_begun());
      fmt::print("mode {}: trains after {:.2f} s, counts after {} steps\n", static_cast<int>(mode),
                 seconds(until_first_batch), steps);
      EXPECT_LT(until_first_batch, 2s) << "a step takes 4 s or so";
      EXPECT_LE(steps, 2u);
    }
  }
}

TEST(Trainee, DeathsCostTheOthersNothing) {
  for (const TrainingMode mode : all_modes) {
    Course course(mode, 9, Grid::create(3, 2).value(), 60);
    for (std::size_t victim = 6; victim < 9; ++victim) {
      course.world().at(course.world().now() + 1s * victim,
                        [&course, victim] { course.world().host(victim).crash(); });
    }
    const auto survivors_finish = [&] {
      for (std::size_t i = 0; i < 6; ++i) {
        if (!course.trainee(i).is_finished()) return false;
      }
      return true;
    };
    ASSERT_TRUE(course.world().run_until(survivors_finish, course.world().now() + 600s));
    EXPECT_LT(course.error(), 0.5f) << static_cast<int>(mode);
  }
}

// One peer's batch lasts as long as ten steps of the others. In parts it is with them all the same.
TEST(Trainee, WhoAddsUpGradientsAveragesInBetween) {
  for (const int parts : {1, 40}) {
    Course course(TrainingMode::moshpit_sgd, 4, Grid::create(2, 2).value(), 300);
    course.study(3).slow_down(40, parts);
    ASSERT_TRUE(course.finish(600s));
    const double share = static_cast<double>(course.study(3).rounds_met) /
                         static_cast<double>(course.study(0).rounds);
    EXPECT_EQ(share > 0.9, parts > 1) << share;
    EXPECT_LT(course.error(), 0.5f);
    if (parts > 1) {
      EXPECT_LT(course.spread(), 1e-3f);
    }
  }
}

// Where two are equal, whoever is through with a batch waits for the other one. Where one takes
// many times as long nobody waits for it: it takes part in the next step that the other one begins.
TEST(Trainee, PeersMeetHoweverLongTheirBatchesLast) {
  for (const TrainingMode mode : all_modes) {
    for (const int times_as_long : {1, 40}) {
      Course course(mode, 2, Grid::create(2, 1).value(), 100'000, times_as_long == 1 ? 100 : 3);
      course.study(1).slow_down(times_as_long, 1);
      course.world().run_until(course.world().now() + 4000s);
      const LeastSquares& slow = course.study(1);
      EXPECT_GT(slow.rounds, 50u);
      EXPECT_GT(static_cast<double>(slow.rounds_met), 0.95 * static_cast<double>(slow.rounds))
          << static_cast<int>(mode) << ", " << times_as_long;
    }
  }
}

// The others wait for a minute at most.
TEST(Trainee, WhoseLastBatchOutlastsTheRunEndsAsTheOthersDid) {
  for (const TrainingMode mode : all_modes) {
    Course course(mode, 3, Grid::create(3, 1).value(), 10);
    course.study(2).slow_down(2000, 1);
    ASSERT_TRUE(course.finish(600s));
    EXPECT_LT(course.spread(), 1e-3f) << static_cast<int>(mode);
  }
}

// Averaging steps from the end of a partition into halves, of which one is half as fast, until all
// have begun a step that the faster one had not come to.
std::uint64_t steps_to_heal(TrainingMode mode, Duration partition) {
  Course course(mode, 8, Grid::create(3, 2).value(), 1000, 10);  // a step takes 4 s or so
  World& world = course.world();
  world.run_until(world.now() + 60s);
  std::vector<Host*> ones;
  std::vector<Host*> others;
  for (std::size_t i = 0; i < 8; ++i) (i % 2 == 0 ? ones : others).push_back(&world.host(i));
  const std::uint64_t at_splitting = course.most_steps();
  world.split(ones, others);
  for (std::size_t i = 1; i < 8; i += 2) course.study(i).slow_down(2, 1);
  world.run_until(world.now() + partition);
  const std::uint64_t at_healing = course.most_steps();
  EXPECT_GT(course.fewest_steps(), at_splitting + 5) << "a half stood still";
  EXPECT_GE(at_healing - course.fewest_steps(), 5u) << "there is nothing to heal";
  world.heal();
  const auto agree = [&] {
    return course.fewest_steps() > at_healing && course.most_steps() - course.fewest_steps() <= 1;
  };
  EXPECT_TRUE(world.run_until(agree, world.now() + 100s));
  return course.most_steps() - at_healing;
}

// Both halves go on by themselves, and become one run again.
TEST(Trainee, APartitionHealsToOneStepCountWithinTwoSteps) {
  for (const TrainingMode mode : all_modes) {
    for (const Duration partition : {100s, 102s, 123s}) {
      const std::uint64_t steps = steps_to_heal(mode, partition);
      fmt::print("mode {}, apart for {} s: one step count after {} steps\n", static_cast<int>(mode),
                 seconds(partition), steps);
      EXPECT_LE(steps, 2u);
    }
  }
}

// Two peers make twice as many steps as the other six while they are apart. Nobody learns anything
// here: what the six have done by then is a seven in each parameter, and what the two have is zero.
TEST(Trainee, TheLargerSideOfAPartitionHasTheLargerSay) {
  const auto plain = [](RunPlan& plan) {
    plan.outer_rate = 1;
    plan.outer_momentum = 0;
  };
  Course course(TrainingMode::outer, 8, Grid::create(3, 2).value(), 1000, 5, plain);
  World& world = course.world();
  std::vector<Host*> two;
  std::vector<Host*> six;
  for (std::size_t i = 0; i < 8; ++i) {
    course.study(i).model.rate = 0;
    (i == 4 || i == 5 ? two : six).push_back(&world.host(i));
  }
  world.run_until(world.now() + 30s);
  world.split(two, six);
  for (const std::size_t i : {0, 1, 2, 3, 6, 7}) {
    course.study(i).slow_down(2, 1);
    course.study(i).model.parameters().assign(TestModel::size, 7.0f);
  }
  world.run_until(world.now() + 90s);
  ASSERT_GT(course.trainee(4).training().steps_begun(),
            course.trainee(0).training().steps_begun() + 5);
  for (const std::size_t i : {4, 5}) course.study(i).slow_down(2, 1);
  world.heal();
  world.run_until(world.now() + 150s);  // with some steps of the state
  EXPECT_LT(course.spread(), 1);
  for (std::size_t i = 0; i < 8; ++i) EXPECT_GT(course.study(i).model.parameters()[0], 3.5f);
}

}  // namespace
}  // namespace moshpit::sim
