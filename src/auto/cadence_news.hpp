// CadenceNews: decides when the cadence of an auto run is worth a line in the log. Pure.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>

#include "moshpit/cadence.hpp"

namespace moshpit {

class CadenceNews {
 public:
  // Call it after each averaging step. A cadence is reported once it has lasted, which takes twice
  // as long each time. The traffic is repeated only if it has doubled.
  std::optional<std::string> note(const Cadence& cadence) {
    steps_ = is_new(cadence) ? steps_ + 1 : 0;
    if (steps_ < lasting_) return std::nullopt;
    steps_ = 0;
    lasting_ = std::min(2 * lasting_, longest);
    told_ = cadence;
    if (cadence.bytes_per_second <= 2 * traffic_told_) return cadence.sentence();
    traffic_told_ = cadence.bytes_per_second;
    return cadence.sentence() + " " + cadence.traffic_sentence() +
           " Set a bandwidth limit to send less.";
  }

 private:
  static constexpr std::uint64_t longest = 4096;  // steps

  bool is_new(const Cadence& cadence) const {
    if (cadence.limit == CadenceLimit::alone) return false;
    if (!told_ || told_->codec != cadence.codec) return true;
    const auto [shorter, longer] = std::minmax(told_->period, cadence.period);
    return 2 * longer > 3 * shorter;
  }

  std::optional<Cadence> told_;
  std::uint64_t traffic_told_ = 0;
  std::uint64_t steps_ = 0;
  std::uint64_t lasting_ = 32;
};

}  // namespace moshpit
