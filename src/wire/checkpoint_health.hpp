// What a checkpoint's header records about divergence (checkpoint/divergence.hpp). Each checkpoint
// continues the record of the one before it, so that no save has to read an older state.
#pragma once

#include <cstdint>
#include <optional>

namespace moshpit {

enum class Health : std::uint8_t { good, suspect, diverged };

// The history of one measure.
struct Trend {
  struct Sample {
    std::uint64_t step = 0;
    double value = 0;
    bool operator==(const Sample&) const = default;
  };
  Health health = Health::good;
  Sample latest;
  std::optional<Sample> last_good;  // empty until the first sample
  std::optional<double> best;       // the baseline, which only good samples move
  std::uint32_t suspect_for = 0;    // samples in a row

  bool operator==(const Trend&) const = default;
};

struct HealthRecord {
  Trend size;  // the largest absolute value of a parameter
  Trend loss;

  bool operator==(const HealthRecord&) const = default;
};

}  // namespace moshpit
