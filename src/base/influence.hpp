// The rules of auto mode that bound a member's influence by its group's. They follow the verdict
// on single updates (average/verdict.hpp), and like it they depend only on the notes. Pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string_view>

#include "base/ruling.hpp"

namespace moshpit {

struct Influence {
  // The most times the group's usual update that this member's may be, at full weight.
  double limit = 0;
  double batch_share = 1;      // of its batch size that is believed
  bool has_odd_setup = false;  // most members have the same optimizer settings, and it has others
  double odd_step_ratio = 0;   // with an odd setup: its local steps over the others'
  double harmless_norm = 0;    // with another member's setup: an update that is never unusual
  double explicable_norm = 0;  // likewise: the largest update that other data may explain
};

// For Provenance::setup.
std::uint16_t setup_of(std::string_view optimizer_settings);

// Nothing is bounded, with a limit of 0, outside auto mode.
Influence influence_of(std::span<const Provenance> members, std::size_t member);
// A follower is compared with its sponsor alone.
Influence influence_of_follower(const Provenance& sponsor, std::uint16_t setup, Magnitude update);

// How much of Provenance::emphasis a member gets: no more than keeps its update within the limit.
double emphasis_of(std::span<const Provenance> members, std::size_t member, double update_ratio);

// Provenance::strikes rises with each update beyond the limit, and falls with each other one.

std::uint32_t strikes_after(std::uint32_t strikes, Conduct conduct);
// Its updates have been too large for some time, and the user should know.
bool is_lasting(std::uint32_t strikes);
// It has been an outlier repeatedly, so it must look like the others again before it counts.
bool is_on_probation(std::uint32_t strikes);

}  // namespace moshpit
