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

}  // namespace
}  // namespace moshpit
