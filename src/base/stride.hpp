// Stride: what a peer's optimizer has done to a fragment, as the groups of an auto run combine it
// for the update rule (auto/update_rule.hpp). Pure.
#pragma once

#include <array>
#include <cstddef>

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
  // 0 around a minimum and in an oscillation, up to 1. A group takes the weighted mean, because a
  // member's own judgement depends on how long it has been there.
  float progress = 0;

  // Adds a member that has this share of the group's weight.
  void add(const Stride& member, double share) {
    for (std::size_t i = 0; i < change.size(); ++i) {
      change[i] += static_cast<float>(share * member.change[i]);
    }
    steps += static_cast<float>(share * member.steps);
    progress += static_cast<float>(share * member.progress);
    if (member.fastest_steps <= fastest_steps) return;
    fastest_steps = member.fastest_steps;
    fastest_length = member.fastest_length;
  }
};

}  // namespace moshpit
