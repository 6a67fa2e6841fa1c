#include "auto/script_edit.hpp"

#include <gtest/gtest.h>
#include <vector>

#include "base/fragments.hpp"

namespace moshpit {
namespace {

// For how many periods an edit is shared, if each has so many local steps.
std::uint64_t periods_shared_at(std::uint64_t steps_of_a_period) {
  RunPlan plan;
  plan.fragments = 4;
  ScriptEdit edit(plan);
  edit.happened(0, 0);
  std::uint64_t shared = 0;
  for (std::uint64_t step = 1; step < 200; ++step) {
    if (edit.role_in(step, true) == EditRole::shares) ++shared;
    Tempo agreed;
    agreed.position = step * steps_of_a_period / plan.fragments;
    agreed.is_edited = step == 1;
    edit.step_ended(step, agreed, agreed.position);
  }
  return shared / plan.fragments;
}

TEST(ScriptEdit, ShortPeriodsShareAnEditMoreOften) {
  EXPECT_EQ(periods_shared_at(30), 3U);
  EXPECT_EQ(periods_shared_at(2), 9U);
}

// The roles of an editor that begins each step while so many earlier ones are under way.
std::vector<EditRole> roles_with(std::uint64_t under_way) {
  RunPlan plan;
  plan.fragments = 4;
  ScriptEdit edit(plan);
  edit.happened(0, 0);
  std::vector<EditRole> roles;
  for (std::uint64_t step = 1; step < 100; ++step) {
    roles.push_back(edit.role_in(step, true));
    if (step <= under_way) continue;
    Tempo agreed;
    agreed.position = (step - under_way) / 2;
    agreed.is_edited = step - under_way == 1;
    edit.step_ended(step - under_way, agreed, agreed.position);
  }
  return roles;
}

TEST(ScriptEdit, RolesDoNotDependOnHowManyStepsOverlap) {
  for (std::uint64_t under_way = 1; under_way < most_steps_at_once; ++under_way)
    EXPECT_EQ(roles_with(under_way), roles_with(0)) << under_way;
}

TEST(ScriptEdit, AnEditorKeepsItsWeightWhileItShares) {
  ScriptEdit edit{RunPlan()};
  EXPECT_EQ(edit.weight_for(EditRole::withholds, 5), 0);
  EXPECT_EQ(edit.weight_for(EditRole::shares, 6), 6);
  EXPECT_EQ(edit.weight_for(EditRole::shares, 7), 6);
  EXPECT_EQ(edit.weight_for(EditRole::none, 8), 8);
  EXPECT_EQ(edit.weight_for(EditRole::shares, 9), 9);
}

}  // namespace
}  // namespace moshpit
