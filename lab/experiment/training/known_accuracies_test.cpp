#include "lab/experiment/training/known_accuracies.hpp"

#include <gtest/gtest.h>

#include "lab/experiment/training/methods.hpp"
#include "lab/experiment/training/test_training.hpp"

namespace moshpit {
namespace {

TEST(KnownAccuracies, ARunThatIsOnlyTimedIsTheOneThatTrains) {
  TrainingPlan plan;
  plan.batch = 4;
  plan.passes = 3;
  plan.evaluations = 7;
  Quadratic model(6);
  const Dataset dataset = random_dataset(96, 6);
  const Cluster slower = with_speed(test_cluster(4), 0.75);
  const auto first = run_method(Method::all_reduce, test_cluster(4), plan, model, dataset).curve;
  for (const MethodDescription& method : methods) {
    if (method.averages_parameters) continue;
    KnownAccuracies known(first);
    const auto timed = run_method(method.method, slower, plan, known, dataset).curve;
    const auto trained = run_method(method.method, slower, plan, model, dataset).curve;
    ASSERT_EQ(timed.points.size(), trained.points.size()) << method.word;
    for (std::size_t i = 0; i < timed.points.size(); ++i) {
      EXPECT_EQ(timed.points[i].seconds, trained.points[i].seconds) << method.word;
      EXPECT_EQ(timed.points[i].accuracy, trained.points[i].accuracy) << method.word;
    }
    EXPECT_NEAR(timed.own_accuracy, trained.own_accuracy, 1e-12) << method.word;
  }
}

}  // namespace
}  // namespace moshpit
