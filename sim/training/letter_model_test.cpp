#include "sim/training/letter_model.hpp"

#include <cmath>
#include <gtest/gtest.h>

namespace moshpit::sim {
namespace {

TEST(LetterModel, LearnsATextDownToItsEntropy) {
  Random random(1);
  std::vector<std::uint8_t> text(4);
  while (text.size() < 5 * LetterTask::least_symbols)
    text.push_back(static_cast<std::uint8_t>((text[text.size() - 4] + random.below(2)) % 16));
  const LetterTask task{.text = text, .steps = 800};
  LetterModel model(task, random);
  for (std::uint64_t step = 0; step < task.steps; ++step) model.step(step);
  EXPECT_NEAR(model.validation_loss(), std::log(2), 0.05);
}

}  // namespace

}  // namespace moshpit::sim
