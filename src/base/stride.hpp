// Stride: what a peer's optimizer has done to a fragment, as the groups of an auto run combine it
// for the update rule (auto/update_rule.hpp). Pure.
#pragma once

#include <algorithm>
#include <array>
#include <cfloat>
#include <cmath>
#include <cstddef>
#include <span>

namespace moshpit {

// A random projection of a change. It keeps lengths and angles, to within about a fifth.
using ChangeSketch = std::array<float, 32>;

struct Stride {
  // A group takes the weighted mean of these two.
  ChangeSketch change{};  // since the previous turn, without rounding errors and leads
  float steps = 0;        // local ones in a usual turn
  // Of the member that makes the most steps.
  float fastest_steps = 0;
  float fastest_length = 0;  // of its change in a usual turn
};

struct MemberStride {
  Stride stride;
  double share = 0;  // of the group's weight; above 0
};

// Which of several equal machines has made the most steps is chance, and with different data their
// changes can differ tenfold in length. So all that are nearly as fast count for `fastest_length`.
inline Stride stride_of_group(std::span<const MemberStride> members) {
  constexpr double nearly_as_fast = 2.0 / 3;
  Stride group;
  for (const auto& [member, share] : members) {
    for (std::size_t i = 0; i < group.change.size(); ++i)
      group.change[i] += static_cast<float>(share * member.change[i]);
    group.steps += static_cast<float>(share * member.steps);
    group.fastest_steps = std::max(group.fastest_steps, member.fastest_steps);
  }
  double squares = 0;
  double shares = 0;
  for (const auto& [member, share] : members) {
    if (member.fastest_steps <= nearly_as_fast * group.fastest_steps) continue;
    const double length = double{member.fastest_length} / member.fastest_steps;
    squares += share * length * length;
    shares += share;
  }
  const double length = shares > 0 ? group.fastest_steps * std::sqrt(squares / shares) : 0;
  group.fastest_length = static_cast<float>(std::min<double>(length, FLT_MAX));
  return group;
}

}  // namespace moshpit
