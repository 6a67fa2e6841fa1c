#include "app/options/aliases.hpp"

#include <CLI/Error.hpp>
#include <array>
#include <fmt/format.h>
#include <optional>

namespace moshpit {
namespace {

struct Alias {
  const char* preferred;
  const char* original;
};

constexpr std::array<Alias, 6> aliases{{
    {"lr", "rate"},
    {"outer-lr", "outer-rate"},
    {"warmup", "warm-up"},
    {"tokenizer", "pieces"},
    {"cpu-limit", "effort"},
    {"min-peers", "wait-for"},
}};

// The one or two arguments that give an option its value.
struct Occurrence {
  std::vector<std::string>::const_iterator begin;
  std::vector<std::string>::const_iterator end;
  SpeltValue given;
};

std::optional<Occurrence> first_occurrence(const std::vector<std::string>& arguments,
                                           const std::string& name) {
  const std::string flag = "--" + name;
  for (auto one = arguments.begin(); one != arguments.end(); ++one) {
    if (one->starts_with(flag + "=")) {
      return Occurrence{one, one + 1, {flag, one->substr(flag.size() + 1)}};
    }
    if (*one == flag && one + 1 != arguments.end()) return Occurrence{one, one + 2, {flag, one[1]}};
  }
  return std::nullopt;
}

}  // namespace

std::string preferred_name(const std::string& name) {
  for (const Alias& alias : aliases) {
    if (name == alias.original) return alias.preferred;
  }
  return name;
}

std::string original_name(const std::string& name) {
  for (const Alias& alias : aliases) {
    if (name == alias.preferred) return alias.original;
  }
  return name;
}

std::string spellings(const std::string& name) {
  const std::string preferred = preferred_name(name);
  const std::string original = original_name(name);
  return preferred == original ? "--" + name : "--" + preferred + ",--" + original;
}

void require_same_value(const std::string& where, const SpeltValue& one, const SpeltValue& other) {
  if (one.value == other.value) return;
  throw CLI::ValidationError(fmt::format(
      "{}{} and {} are the same option, but have different values ({} and {}). Keep only {}.",
      where, one.spelling, other.spelling, one.value, other.value, one.spelling));
}

std::vector<std::string> with_one_spelling(std::vector<std::string> arguments) {
  for (const Alias& alias : aliases) {
    const auto preferred = first_occurrence(arguments, alias.preferred);
    const auto original = first_occurrence(arguments, alias.original);
    if (!preferred || !original) continue;
    require_same_value("", preferred->given, original->given);
    arguments.erase(original->begin, original->end);
  }
  return arguments;
}

}  // namespace moshpit
