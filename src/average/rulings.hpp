// How a training group's notes become its Ruling. Pure.
// A member that says nothing readable, as one that calls Peer::average() itself, is no measure for
// the others.
#pragma once

#include <cstddef>
#include <span>
#include <vector>

#include "average/verdict.hpp"
#include "base/bytes.hpp"

namespace moshpit {

std::vector<Provenance> provenances_in(std::span<const Bytes> notes, std::size_t members);

// The usual norms are those of `self` where no sound member knows any.
Ruling ruling_on(std::vector<Provenance> members, const VerdictRules& rules, std::size_t self);

}  // namespace moshpit
