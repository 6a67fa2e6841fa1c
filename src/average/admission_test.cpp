#include "average/admission.hpp"

#include <gtest/gtest.h>

#include "wire/provenance_messages.hpp"

namespace moshpit {
namespace {

// The vector of the first of two members, after their group has formed.
WeightedVector admitted(const Submission& own, const Provenance& other, WeightedVector vector) {
  StepRequest request;
  request.weight = vector.weights[0];
  request.submission = std::make_shared<const Submission>(own);
  Admission admission(request, 0);
  Group group;
  group.members.resize(2);
  group.notes = {admission.note(), encode(other)};
  admission.group_formed(&group, Grid::create(2, 1).value(), vector);
  return vector;
}

TEST(Admission, AnUntrainedStateWeighsAlmostNothingBesideAResumedOne) {
  Provenance resumed;
  resumed.work = 16'000;
  resumed.weight = 8;
  EXPECT_LT(admitted({}, resumed, {Values{1.0F}, 8}).weights[0], 0.01);
}

// The mean of a large fleet is much shorter than the change of one peer.
TEST(Admission, AnAnchorThatMovedAloneAsFarAsAnUpdateIsNoOutlier) {
  Provenance member;
  member.sketch = Sketch();
  member.tempo = Tempo();
  member.gauges[update_gauge] = {{1}, {1}};
  member.gauges[movement_gauge] = {{0.04}, {0.04}};
  std::vector members(3, member);
  for (const double moved : {1.0, 30.0}) {
    members[0].gauges[movement_gauge].now.norm = moved;
    const GroupVerdict verdict = verdict_on(members, {Averaged::change, 20});
    EXPECT_EQ(verdict.members[0].outlier.has_value(), moved > 20);
  }
}

}  // namespace
}  // namespace moshpit
