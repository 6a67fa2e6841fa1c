#include "base/tensor_starts.hpp"

#include <gtest/gtest.h>

namespace moshpit {
namespace {

using Starts = std::vector<std::vector<std::size_t>>;

Starts starts_in_twelve(const char* layout, std::uint32_t fragments) {
  RunPlan plan;
  plan.layout = layout;
  plan.changes = 12;
  plan.fragments = fragments;
  return tensor_starts_of_changes(plan);
}

TEST(TensorStarts, CountFromTheBeginningOfEachFragment) {
  const char* const python =
      "parameter a [] real\nparameter empty [0] real\nparameter b [3] real\n"
      "parameter c [1,3] complex\nparameter d [2] real\nbuffer e [5] float32";
  EXPECT_EQ(starts_in_twelve(python, 1), (Starts{{1, 4, 10}}));
  EXPECT_EQ(starts_in_twelve(python, 3), (Starts{{1}, {}, {2}}));
  EXPECT_EQ(starts_in_twelve("parameter a b [2, 5]\nparameter c [2]", 2), (Starts{{}, {4}}));
}

TEST(TensorStarts, AnyOtherLayoutIsOneTensor) {
  for (const char* layout :
       {"", "my model", "parameter a [1]\nparameter b [10]", "parameter a [1]\nparameter b [12]"}) {
    EXPECT_EQ(starts_in_twelve(layout, 2), Starts(2)) << layout;
  }
}

}  // namespace
}  // namespace moshpit
