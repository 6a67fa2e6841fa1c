// Warnings: what training has to tell the user. A cause that persists is reported the 1st, 2nd,
// 4th, 8th ... time, so that it neither floods a log nor is forgotten. Pure.
#pragma once

#include <bit>
#include <cstdint>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "base/provenance.hpp"

namespace moshpit {

class Warnings {
 public:
  void add(TrainingWarning warning) {
    const std::uint64_t times = ++times_[warning.cause];
    if (!std::has_single_bit(times)) return;
    if (times > 1) warning.text += " (" + std::to_string(times) + " times so far)";
    untold_.push_back(std::move(warning.text));
  }

  std::vector<std::string> take() { return std::exchange(untold_, {}); }

 private:
  std::map<std::string, std::uint64_t> times_;  // by cause
  std::vector<std::string> untold_;
};

}  // namespace moshpit
