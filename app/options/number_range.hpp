// As CLI::Range, which lets everything pass that is no number.
#pragma once

#include <CLI/CLI.hpp>
#include <fmt/format.h>
#include <string>

namespace moshpit {

inline CLI::Validator number_from(double least, double most) {
  const auto complaint = [=](const std::string& text) {
    double number = 0;
    const bool fits = CLI::detail::lexical_cast(text, number) && number >= least && number <= most;
    return fits ? std::string() : fmt::format("'{}' is not from {} to {}", text, least, most);
  };
  return CLI::Validator(complaint, fmt::format("from {} to {}", least, most));
}

}  // namespace moshpit
