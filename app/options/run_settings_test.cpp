#include "app/options/run_settings.hpp"

#include <gtest/gtest.h>

namespace moshpit {
namespace {

TEST(RunSettings, TravelAsText) {
  RunSettings settings;
  settings.model = "albert-tiny";
  settings.rate = 0.1 + 0.2;
  settings.hidden = 7;
  const auto back = run_settings_from(to_text(settings));
  ASSERT_TRUE(back.ok());
  EXPECT_EQ(*back, settings);
  EXPECT_EQ(*run_settings_from("model = mlp\n"), RunSettings());
}

TEST(RunSettings, WhatIsNotUnderstoodIsAnError) {
  for (const char* text : {"colour = red\n", "rate\n", "rate = fast\n", "hidden = -1\n"}) {
    const auto back = run_settings_from(std::string("model = mlp\n") + text);
    ASSERT_FALSE(back.ok()) << text;
    EXPECT_EQ(back.error().code(), ErrorCode::bad_data);
  }
}

TEST(RunSettings, OfAnotherProgramAreNotForThisOne) {
  for (const char* text : {"", "tokenizer 7\n"}) {
    const auto back = run_settings_from(text);
    ASSERT_FALSE(back.ok()) << text;
    EXPECT_EQ(back.error().code(), ErrorCode::incompatible);
  }
}

TEST(RunSettings, WhatIsLeftOpenSuitsTheModel) {
  RunSettings albert;
  albert.model = "albert-tiny";
  EXPECT_EQ(completed(albert, {}, 0).optimizer, "lamb");
  EXPECT_EQ(completed(albert, {}, 0).rate, 0.01);
  EXPECT_EQ(completed(albert, {"optimizer"}, 0), albert);
  RunSettings adam;
  adam.optimizer = "adam";
  EXPECT_EQ(completed(adam, {"optimizer"}, 0).rate, 0.001);
  EXPECT_EQ(completed(adam, {"optimizer", "rate"}, 0), adam);
  EXPECT_EQ(completed(RunSettings(), {}, 0), RunSettings());
}

TEST(RunSettings, OnlyWhatSomebodyAskedForIsADifference) {
  RunSettings run;
  RunSettings own;
  own.rate = 0.5;
  own.hidden = 8;
  EXPECT_EQ(difference(run, own, {}), "");
  EXPECT_EQ(difference(run, own, {"rate"}), "lr is 0.05 and not 0.5");
  EXPECT_EQ(difference(run, run, {"rate", "hidden"}), "");
}

TEST(RunSettings, SmallBatchesTakeSmallSteps) {
  const RunSettings sgd = completed({.rate = 0.4}, {"rate"}, 32);
  EXPECT_EQ(sgd.rate_batch, 32u);
  EXPECT_DOUBLE_EQ(rate_for(sgd, 8), 0.1);
  EXPECT_DOUBLE_EQ(rate_for(sgd, 64), 0.4) << "no larger ones for large batches";
  RunSettings adam = sgd;
  adam.optimizer = "adam";
  EXPECT_DOUBLE_EQ(rate_for(adam, 8), 0.2);
  EXPECT_DOUBLE_EQ(rate_for(RunSettings{.rate = 0.4}, 1), 0.4) << "of runs that do not say";
}

}  // namespace
}  // namespace moshpit
