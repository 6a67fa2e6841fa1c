#include "app/options/unknown_words.hpp"

#include <CLI/App.hpp>
#include <CLI/Error.hpp>
#include <algorithm>
#include <numeric>
#include <string_view>
#include <utility>

namespace moshpit {
namespace {

// Letters that were left out, put in or mistaken (Levenshtein 1966).
std::size_t mistakes(std::string_view one, std::string_view other) {
  std::vector<std::size_t> row(other.size() + 1);
  std::iota(row.begin(), row.end(), 0);
  for (std::size_t i = 0; i < one.size(); ++i) {
    std::size_t diagonal = std::exchange(row[0], i + 1);
    for (std::size_t j = 0; j < other.size(); ++j) {
      const std::size_t replaced = diagonal + (one[i] == other[j] ? 0 : 1);
      diagonal = row[j + 1];
      row[j + 1] = std::min({replaced, row[j] + 1, row[j + 1] + 1});
    }
  }
  return row.back();
}

// As other programs call them.
std::string in_our_words(const std::string& name) {
  if (name == "learning-rate") return "lr";
  return name == "batch-size" ? "batch" : name;
}

// Whoever joins a run has no say in it.
bool is_up_to_the_run(const CLI::App& command, const std::string& option) {
  if (command.get_name() != "join") return false;
  const auto has_it = [&option](const CLI::App* other) {
    return other->get_name() == "run" && other->get_option_no_throw(option) != nullptr;
  };
  return !command.get_parent()->get_subcommands(has_it).empty();
}

// Nothing if no option is like it.
std::string meant_by(const CLI::App& command, const std::string& name) {
  std::string best;
  std::size_t fewest = 3;
  for (const CLI::Option* option : command.get_options()) {
    for (const std::string& known : option->get_lnames()) {
      const std::size_t wrong = known.starts_with(name) ? 1 : mistakes(name, known);
      if (wrong >= fewest || wrong >= known.size()) continue;
      fewest = wrong;
      best = option->get_lnames().front();
    }
  }
  return best;
}

void check_option(const CLI::App& command, const std::string& argument) {
  const std::string name = argument.substr(2, argument.find('=') - 2);
  if (argument == "--" + name + "=") {
    throw CLI::ValidationError("Missing value after " + argument);
  }
  if (command.get_option_no_throw("--" + name) != nullptr) return;
  if (is_up_to_the_run(command, "--" + name)) {
    throw CLI::ValidationError(
        "'moshpit join' has no --" + name +
        ", because the first peer sets it for the whole run. Pass it to 'moshpit run'.");
  }
  const std::string meant = meant_by(command, in_our_words(name));
  throw CLI::ValidationError("Unknown option --" + name +
                             (meant.empty() ? "" : ". Did you mean --" + meant + "?"));
}

// "moshpit", a version and a colon.
bool looks_like_an_invite(std::string_view argument) {
  constexpr std::string_view name = "moshpit";
  const std::size_t end = argument.find_first_not_of("0123456789", name.size());
  return argument.starts_with(name) && end != std::string_view::npos && end > name.size() &&
         argument[end] == ':';
}

}  // namespace

void check_words(const CLI::App& program, const std::vector<std::string>& arguments) {
  const CLI::App* command = &program;
  std::string before = program.get_name();
  for (const std::string& argument : arguments) {
    if (argument.empty()) throw CLI::ValidationError("Missing value after " + before);
    if (command->get_name() == "run" && looks_like_an_invite(argument)) {
      throw CLI::ValidationError(
          "That is an invite, which 'moshpit run' takes only from MOSHPIT_INVITE or --invite-file. "
          "Use one of those, or 'moshpit join INVITE'.");
    }
    before = argument;
    const bool is_option = argument.starts_with("-");
    if (argument.size() > 2 && argument.starts_with("--")) check_option(*command, argument);
    if (is_option || command->get_subcommands({}).empty()) continue;
    const auto is_it = [&](const CLI::App* inner) { return inner->get_name() == argument; };
    const auto inner = command->get_subcommands(is_it);
    if (inner.empty()) throw CLI::ValidationError("Unknown command '" + argument + "'");
    command = inner.front();
  }
}

}  // namespace moshpit
