// The fingerprint by which the peers of an auto run name an anchor. Pure.
#pragma once

#include <algorithm>
#include <cstdint>
#include <span>

#include "base/hash.hpp"
#include "base/provenance.hpp"

namespace moshpit {

inline std::uint64_t fingerprint_of(const Sketch& sketch) {
  return checksum(std::as_bytes(std::span(sketch)));
}

// 0 without a sketch.
inline std::uint64_t fingerprint_of(const Provenance& member) {
  return member.sketch ? fingerprint_of(*member.sketch) : 0;
}

// As its present one, or as one that it keeps.
inline bool has_anchor(const Provenance& member, std::uint64_t fingerprint) {
  return member.has_state && member.tempo &&
         (fingerprint_of(member) == fingerprint ||
          std::ranges::count(member.anchors.kept, fingerprint) > 0);
}

}  // namespace moshpit
