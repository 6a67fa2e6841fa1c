// As CLI::Range, which lets everything pass that is no number.
#pragma once

#include <CLI/CLI.hpp>
#include <cmath>
#include <fmt/format.h>
#include <string>

namespace moshpit {

inline CLI::Validator number_from(double least, double most) {
  const auto complaint = [=](const std::string& text) {
    double number = 0;
    const bool fits = CLI::detail::lexical_cast(text, number) && number >= least && number <= most;
    return fits ? std::string()
                : fmt::format("'{}' is not a number from {} to {}", text, least, most);
  };
  return CLI::Validator(complaint, fmt::format("from {} to {}", least, most));
}

// As CLI::PositiveNumber, whose message spells out the largest double.
inline CLI::Validator positive_number() {
  const auto complaint = [](const std::string& text) {
    double number = 0;
    const bool fits =
        CLI::detail::lexical_cast(text, number) && number > 0 && std::isfinite(number);
    return fits ? std::string() : fmt::format("'{}' is not a number above 0", text);
  };
  return CLI::Validator(complaint, "above 0");
}

}  // namespace moshpit
