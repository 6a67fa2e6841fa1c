// Layers: where the value of an option comes from. A command line beats the environment
// (MOSHPIT_LR for --lr), which beats a file (--config RUN.toml, or its name alone), which beats
// the default. `--set lr=0.1` is another way to write `--lr=0.1`.
#pragma once

#include <CLI/App.hpp>
#include <map>
#include <string>
#include <vector>

namespace moshpit {

// The value of an option, and where it stands.
struct Setting {
  std::string value;
  std::string source;
};

class Layers {
 public:
  // Of the subcommand that the arguments name: with what the environment and the file add. Throws
  // CLI::ValidationError, with a sentence, for a file that makes no sense.
  std::vector<std::string> arguments(const CLI::App& program, std::vector<std::string> given);

  // After arguments(): "command line", "MOSHPIT_LR", the file's name, or "default".
  std::string source(const std::string& option) const;

  // Variables that look like ours and name no option: misspelt, or somebody else's.
  const std::vector<std::string>& ignored() const { return ignored_; }

  // What CLI11 says of a value, and where that stood if not on the command line.
  std::string with_source(const std::string& complaint) const;

 private:
  void add(const CLI::App& command, const std::map<std::string, Setting>& layer);

  std::map<std::string, Setting> settings_;  // by option
  std::vector<std::string> ignored_;
};

// Those that can be set: all with a name, but --help.
std::vector<const CLI::Option*> settable_options(const CLI::App& command);

// Options of a command may come from a file and from the environment. `file` outlives the parsing.
void declare_layers(CLI::App& command, std::string& file);

// `moshpit config show`: the options of `moshpit run`, each with its value and where it came from.
void declare_config(CLI::App& program, const Layers& layers, int& exit_code);

}  // namespace moshpit
