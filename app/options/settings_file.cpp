#include "app/options/settings_file.hpp"

#include <algorithm>
#include <filesystem>
#include <fmt/format.h>
#include <optional>
#include <system_error>
#define TOML_EXCEPTIONS 0
#include <toml++/toml.h>

#include "base/typed_text.hpp"
#include "models/data/whole_file.hpp"

namespace moshpit {
namespace {

template <class Value>
std::optional<std::string> text_of(const Value& value) {
  if (const auto text = value.template value_exact<std::string>()) return *text;
  if (const auto whole = value.template value_exact<std::int64_t>()) return std::to_string(*whole);
  if (const auto number = value.template value_exact<double>()) return fmt::format("{}", *number);
  if (const auto truth = value.template value_exact<bool>()) return *truth ? "true" : "false";
  return std::nullopt;
}

// Python spells min-peers as min_peers.
std::string option_for_key(std::string_view key) {
  std::string name = lower_case(key);
  std::ranges::replace(name, '_', '-');
  return name;
}

}  // namespace

bool names_a_config_file(const std::string& name) { return lower_case(name).ends_with(".toml"); }

Result<std::map<std::string, std::string>> read_settings(const std::string& file) {
  std::error_code unknown;
  if (!std::filesystem::is_regular_file(file, unknown)) {
    return Error(ErrorCode::io, "The config file " + file + " does not exist. Check the path.");
  }
  const auto bytes = whole_file(file);
  if (!bytes) {
    return Error(ErrorCode::io,
                 "The config file " + file + " cannot be read. Check its permissions.");
  }
  const std::string content = decoded_text(*bytes);
  const toml::parse_result parsed = toml::parse(std::string_view(content));
  if (!parsed) {
    const auto line = parsed.error().source().begin.line;
    return Error(ErrorCode::bad_data,
                 fmt::format("{}, line {}: {}. Write lines such as lr = 0.1 or grid = \"3x3\", "
                             "and save the file as UTF-8.",
                             file, line, parsed.error().description()));
  }
  std::map<std::string, std::string> values;
  for (const auto& [key, value] : parsed.table()) {
    if (value.is_table()) {
      return Error(
          ErrorCode::bad_data,
          fmt::format(
              "{}: '{}' is a table. Put all options at the top level, without [section] headers.",
              file, std::string(key.str())));
    }
    const auto text = text_of(value);
    if (!text) {
      return Error(ErrorCode::bad_data,
                   fmt::format("{}: '{}' must be a string, a number or a boolean.", file,
                               std::string(key.str())));
    }
    const std::string name = option_for_key(key.str());
    if (!values.emplace(name, *text).second) {
      return Error(ErrorCode::bad_data,
                   fmt::format("{}: '{}' is set twice, in two spellings. Keep one.", file, name));
    }
  }
  return values;
}

}  // namespace moshpit
