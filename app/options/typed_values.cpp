#include "app/options/typed_values.hpp"

#include <CLI/CLI.hpp>
#include <algorithm>
#include <array>
#include <cstdio>
#include <string>
#include <string_view>
#include <vector>

#include "base/typed_number.hpp"
#include "base/typed_text.hpp"
#include "moshpit/typed_path.hpp"

namespace moshpit {
namespace {

// Each one rewrites the value for CLI11, and returns a complaint or "". A value that CLI11 reads
// correctly keeps its spelling, because FILE.peers stores a digest of that.
using ValueReader = std::string (*)(std::string& value);

constexpr std::array<std::string_view, 14> path_options{
    "--data",     "--checkpoints",    "--resume",      "--save",    "--tokenizer",
    "--identity", "--config",         "--invite-file", "--results", "--plot",
    "--scenario", "--bandwidth-file", "FOLDER",        "FILE"};

std::string read_count(std::string& value) {
  const auto count = typed_count(value);
  if (!count) return count.error().message();
  std::uint64_t read = 0;
  if (!CLI::detail::lexical_cast(value, read) || read != *count) value = std::to_string(*count);
  return "";
}

// A seed is any number, and a negative one wraps around.
std::string read_seed(std::string& value) {
  return value.starts_with('-') ? "" : read_count(value);
}

std::string read_size(std::string& value) {
  const auto size = typed_size(value);
  if (!size) return size.error().message();
  value = std::to_string(*size);
  return "";
}

std::string read_word(std::string& value) {
  if (!unquoted(value).empty()) value = std::string(unquoted(value));
  return "";
}

std::string read_real(std::string& value) {
  read_word(value);
  if (value.find(',') != std::string::npos) {
    return "'" + value + "' has a comma. Use a decimal point, and no thousands separator";
  }
  std::string digits = value;
  std::erase(digits, '_');
  if (double number = 0; CLI::detail::lexical_cast(digits, number)) value = digits;
  return "";
}

// A script with Windows line ends leaves a carriage return in its last argument.
std::string read_path(std::string& value) {
  value.erase(value.find_last_not_of("\r\n") + 1);
  if (value.empty()) return "the path is empty";
  const auto path = typed_path(value);
  if (!path) return path.error().message();
  if (path->starts_with("~/")) {
    std::fprintf(stderr,
                 "moshpit: using ./%s, which is in a folder named '~'. Move it to your home folder "
                 "to use it from there.\n",
                 path->c_str());
  }
  value = *path;
  return "";
}

ValueReader reader_for(const CLI::Option& option) {
  if (std::ranges::count(path_options, option.get_name()) > 0) return read_path;
  if (option.get_name() == "--seed") return read_seed;
  const std::string type = option.get_type_name();  // such as "UINT:INT in [1 - 8]"
  if (type.find("SIZE") != std::string::npos) return read_size;
  if (type.starts_with("UINT") || type.starts_with("INT")) return read_count;
  return type.starts_with("FLOAT") ? read_real : read_word;
}

}  // namespace

void read_values_as_typed(CLI::App& program) {
  std::vector<CLI::App*> commands{&program};
  while (!commands.empty()) {
    CLI::App* command = commands.back();
    commands.pop_back();
    for (CLI::App* inner : command->get_subcommands({})) commands.push_back(inner);
    for (CLI::Option* option : command->get_options()) {
      const bool is_flag = option->get_items_expected_max() == 0;
      if (!is_flag) option->transform(CLI::Validator(reader_for(*option), ""));
    }
  }
}

}  // namespace moshpit
