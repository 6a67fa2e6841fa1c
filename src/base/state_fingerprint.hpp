// A fingerprint stands in for the name of a state that is not hashed. It covers a sample of the
// values, so it shows replicas that have drifted apart, but verifies nothing. Pure.
#pragma once

#include <cstdint>
#include <span>
#include <vector>

#include "base/hash.hpp"
#include "moshpit/values.hpp"

namespace moshpit {

inline Digest fingerprint_of_state(std::uint64_t step, std::uint64_t elements,
                                   std::span<const Values> parts) {
  constexpr std::uint64_t samples = 256;  // several in each fragment, at one cache miss each
  const std::uint64_t stride = elements / samples + 1;
  std::vector<float> sample;
  std::uint64_t at = 0;
  for (const Values& part : parts) {
    for (; at < part.size(); at += stride) sample.push_back(part[at]);
    at -= part.size();
  }
  return Hasher().add(step).add(elements).add(std::as_bytes(std::span(sample))).digest();
}

}  // namespace moshpit
