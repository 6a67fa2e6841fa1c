#include "app/options/help.hpp"

#include <CLI/CLI.hpp>
#include <algorithm>
#include <array>
#include <fmt/format.h>
#include <memory>
#include <sstream>
#include <string>
#include <string_view>
#include <vector>

namespace moshpit {
namespace {

constexpr std::size_t help_width = 100;
constexpr std::size_t description_column = 28;

struct NamedList {
  std::string_view name;
  std::string_view options;  // preferred names, separated by spaces
};

// The headings for a run's options. An option that is in no list appears under "Other options".
constexpr std::array<NamedList, 8> subjects{{
    {"Model", "model hidden sequence vocabulary"},
    {"Data", "data shard augment tokenizer"},
    {"Training",
     "steps batch micro-batch optimizer lr rate-batch warmup momentum weight-decay seed cpu-limit"},
    {"Averaging",
     "mode period period-seconds overlap codec slow-momentum target-batch outer-lr outer-momentum "
     "fragments merge state-every state-codec outlier-factor"},
    {"Peers and grid", "min-peers expect group grid rounds"},
    {"Network", "invite-file listen advertise outbound-only bandwidth-limit site identity"},
    {"Saving and resuming", "save checkpoints checkpoint-seconds keep resume"},
    {"Output", "name page json"},
}};

// A run's options that only tests and the demo pass.
constexpr std::string_view hidden_options = "place check-averaging check-index check-weight";

// What help calls the value of an option that takes text.
constexpr std::array<NamedList, 9> placeholders{{
    {"PATH", "data"},
    {"DIR", "checkpoints resume"},
    {"FILE", "save tokenizer identity config invite-file"},
    {"HOST[:PORT]", "advertise"},
    {"[HOST:]PORT", "listen page"},
    {"I/N", "shard"},
    {"GRID", "grid"},
    {"NAME", "model optimizer name site"},
    {"yes|no", "augment"},
}};

std::vector<std::string> words_of(std::string_view text) {
  std::istringstream stream{std::string(text)};
  std::vector<std::string> words;
  for (std::string word; stream >> word;) words.push_back(word);
  return words;
}

bool is_among(std::string_view list, const CLI::Option& option) {
  const auto& names = option.get_lnames();
  return !names.empty() && std::ranges::count(words_of(list), names.front()) > 0;
}

// `line` is continued with the text, and further lines are indented as far.
std::string wrapped(std::string line, const std::string& text) {
  const std::size_t indent = line.size();
  std::string lines;
  for (const std::string& word : words_of(text)) {
    if (line.size() > indent && line.size() + 1 + word.size() > help_width) {
      lines += line + "\n";
      line.assign(indent, ' ');
    }
    if (line.size() > indent) line += ' ';
    line += word;
  }
  return lines + line + "\n";
}

// CLI11's type name is "TEXT", "UINT:INT in [1 - 8]" or "TEXT:{fp32,bf16}".
std::string placeholder_of(const CLI::Option& option) {
  const std::string type = option.get_type_name();
  if (const auto brace = type.find('{'); brace != std::string::npos) {
    std::string choices = type.substr(brace + 1, type.find('}') - brace - 1);
    std::ranges::replace(choices, ',', '|');
    return choices;
  }
  std::string kind = type.substr(0, type.find(':'));
  if (kind == "INT" || kind == "UINT") return "N";
  if (kind == "FLOAT") return "X";
  for (const NamedList& placeholder : placeholders) {
    if (is_among(placeholder.options, option)) return std::string(placeholder.name);
  }
  return kind;
}

std::string usage_of(const CLI::Option& option) {
  std::string usage = option.get_name();
  if (!option.get_snames().empty()) usage = "-" + option.get_snames().front() + ", " + usage;
  if (option.get_items_expected_max() == 0) return usage;
  return usage + " " + placeholder_of(option) + (option.get_expected_max() > 1 ? " ..." : "");
}

// A description that explains its own default gets no second one.
std::string description_of(const CLI::Option& option) {
  const std::string& text = option.get_description();
  if (option.get_required() && option.nonpositional()) return text + " (required)";
  const std::string value = option.get_default_str();
  if (value.empty() || text.find("(default") != std::string::npos) return text;
  return text + " (default: " + value + ")";
}

class HelpFormatter : public CLI::Formatter {
 public:
  HelpFormatter() {
    column_width(description_column);
    label("Positionals", "Arguments");
    label("SUBCOMMAND", "COMMAND");
  }

  std::string make_option(const CLI::Option* option, bool is_positional) const override {
    const std::string name = "  " + (is_positional ? option->get_name(true) : usage_of(*option));
    const bool fits = name.size() + 2 <= description_column;
    const std::string start = fmt::format("{:{}}", fits ? name : "", description_column);
    return (fits ? "" : name + "\n") + wrapped(start, description_of(*option));
  }

  std::string make_help(const CLI::App* command, std::string name,
                        CLI::AppFormatMode mode) const override {
    // Only the commands that take a run's options read a file of them.
    const bool by_subject = command->get_option_no_throw("--config") != nullptr;
    return make_description(command) + make_usage(command, name) + make_positionals(command) +
           (by_subject ? make_subjects(*command) : make_groups(command, mode)) +
           make_subcommands(command, mode) + "\n" + make_footer(command);
  }

 private:
  std::string make_subjects(const CLI::App& command) const {
    std::vector<const CLI::Option*> left;
    std::string checked;
    for (const CLI::Option* option : command.get_options()) {
      if (option->get_group() == set_by_the_run) {
        checked += option->get_name() + " ";
      } else if (option->nonpositional() && !is_among(hidden_options, *option)) {
        left.push_back(option);
      }
    }
    std::string text;
    for (const NamedList& subject : subjects) text += take_subject(command, subject, left);
    text += make_group("Other options", false, left);
    if (checked.empty()) return text;
    return text + "\n" + set_by_the_run +
           " (you may repeat the run's values, but not change them):\n" + wrapped("  ", checked);
  }

  // Formats the subject's options that are among `left`, and removes them from there.
  std::string take_subject(const CLI::App& command, const NamedList& subject,
                           std::vector<const CLI::Option*>& left) const {
    std::vector<const CLI::Option*> taken;
    for (const std::string& name : words_of(subject.options)) {
      const CLI::Option* option = command.get_option_no_throw("--" + name);
      if (std::erase(left, option) > 0) taken.push_back(option);
    }
    return taken.empty() ? "" : make_group(std::string(subject.name), false, taken);
  }
};

}  // namespace

void format_help(CLI::App& command) {
  std::vector<CLI::App*> commands{&command};
  const auto formatter = std::make_shared<HelpFormatter>();
  while (!commands.empty()) {
    CLI::App* one = commands.back();
    commands.pop_back();
    one->formatter(formatter);
    for (CLI::App* inner : one->get_subcommands({})) commands.push_back(inner);
  }
}

}  // namespace moshpit
