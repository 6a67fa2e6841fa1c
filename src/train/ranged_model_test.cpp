// A run with fragments, and a model that keeps only the range that was fetched last.
#include <algorithm>
#include <gtest/gtest.h>
#include <limits>
#include <vector>

#include "test/support/training_test_trainee.hpp"
#include "train/checkpoint_notes.hpp"

namespace moshpit {
namespace {

constexpr float freed = std::numeric_limits<float>::quiet_NaN();

class RangedModel {
 public:
  explicit RangedModel(TestModel& model)
      : own_(model.trained()),
        parameters_(own_.parameters.size(), freed),
        optimizer_state_(own_.optimizer_state.size(), freed) {}

  TrainedModel trained() {
    TrainedModel model = own_;
    model.parameters = parameters_;
    model.optimizer_state = optimizer_state_;
    model.fetches_ranges = true;
    model.fetch = [this](std::span<float> part) {
      fetch(part, parameters_, own_.parameters);
      fetch(part, optimizer_state_, own_.optimizer_state);
    };
    model.store = [this](std::span<const float> part) {
      std::ranges::copy(part.first(length_in(part, parameters_)),
                        place_of(part, parameters_, own_.parameters));
      std::ranges::copy(part.first(length_in(part, optimizer_state_)),
                        place_of(part, optimizer_state_, own_.optimizer_state));
    };
    return model;
  }

  std::size_t longest_fetch() const { return longest_fetch_; }

 private:
  // 0 unless the part lies in the copy.
  static std::size_t length_in(std::span<const float> part, std::span<const float> copy) {
    const auto is_first = [&](const float& value) { return &value == part.data(); };
    return std::ranges::any_of(copy, is_first) ? part.size() : 0;
  }
  static std::span<float>::iterator place_of(std::span<const float> part,
                                             std::span<const float> copy, std::span<float> own) {
    return own.begin() + (length_in(part, copy) > 0 ? part.data() - copy.data() : 0);
  }
  void fetch(std::span<float> part, std::span<float> copy, std::span<float> own) {
    if (length_in(part, copy) == 0) return;
    std::ranges::fill(copy, freed);
    std::copy_n(place_of(part, copy, own), part.size(), part.begin());
    longest_fetch_ = std::max(longest_fetch_, part.size());
  }

  TrainedModel own_;
  std::vector<float> parameters_;
  std::vector<float> optimizer_state_;
  std::size_t longest_fetch_ = 0;
};

// Steps, a divergence, a checkpoint within a period and a resume. Returns all that it saw.
std::vector<float> life_of(TestModel& model, const TrainedModel& trained, TrainingMode mode) {
  RunPlan plan = plan_with(mode);
  plan.fragments = 3;
  Training training(plan, trained, 0, Standing::level, start);
  Random random(4);
  std::vector<float> seen;
  for (int step = 1; step <= 9; ++step) {
    model.compute_gradients(draw_samples(6, random));
    training.add_batch(6);
    if (step == 4) model.parameters()[0] = freed;
    training.settle(average({training.begin(run_at(0))}).front());
    seen.insert(seen.end(), model.parameters().begin(), model.parameters().end());
    if (step != 7) continue;
    Checkpoint saved = collected(checkpoint_of(training, trained, plan));
    saved.plan = plan;
    const std::vector<float>& state = saved.sections[0].values;
    seen.insert(seen.end(), state.begin(), state.end());
    std::ranges::fill(model.parameters(), 1.0F);
    training.load_state(state, 7, Standing::level);
    training.continue_period(partial_period_in(saved), local_parameters_in(saved));
  }
  EXPECT_EQ(training.dropped(), 1U);
  return seen;
}

TEST(Fragments, NothingNeedsMoreThanOneOfThemFetched) {
  for (const TrainingMode mode : {TrainingMode::moshpit_sgd, TrainingMode::outer}) {
    TestModel near;
    TestModel far;
    RangedModel ranged(far);
    EXPECT_EQ(life_of(far, ranged.trained(), mode), life_of(near, near.trained(), mode));
    EXPECT_EQ(ranged.longest_fetch(), 2U);
  }
}

}  // namespace
}  // namespace moshpit
