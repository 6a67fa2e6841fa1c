// Options with two names. Help and messages show the preferred name. The original name, that of
// 0.1.0, is accepted everywhere, and is the key in checkpoints, plans, FILE.peers and JSON.
#pragma once

#include <string>
#include <vector>

namespace moshpit {

// Both take either name, without dashes. An option that has one name keeps it.
std::string preferred_name(const std::string& name);
std::string original_name(const std::string& name);

// What CLI11 declares an option with, the preferred name first: "--lr,--rate" or "--hidden".
std::string spellings(const std::string& name);

// A flag, variable or key as the user wrote it.
struct SpeltValue {
  std::string spelling;
  std::string value;
};

// One layer may have both names of an option only with the same value. Otherwise this throws
// CLI::ValidationError, whose message begins with `where`.
void require_same_value(const std::string& where, const SpeltValue& one, const SpeltValue& other);

// Applies that rule to a command line, and drops the original name where both are given.
std::vector<std::string> with_one_spelling(std::vector<std::string> arguments);

}  // namespace moshpit
