// moshpit config show: which value each option of a run has, and where it came from.
#include <CLI/CLI.hpp>
#include <algorithm>
#include <fmt/format.h>
#include <memory>
#include <nlohmann/json.hpp>

#include "app/commands/config_check.hpp"
#include "app/commands/run.hpp"
#include "app/options/aliases.hpp"
#include "app/options/layers.hpp"
#include "app/system/output.hpp"

namespace moshpit {
namespace {

std::string joined(const std::vector<std::string>& results) {
  std::string text;
  for (const std::string& one : results) text += (text.empty() ? "" : " ") + one;
  return text;
}

// As a run would have it that starts with these options.
std::string value_of(const CLI::Option& option, const std::string& name,
                     const RunSettings& settings) {
  if (option.count() > 0) return joined(option.results());
  const auto setting = std::ranges::find(run_settings(), name, &RunSetting::name);
  return setting == run_settings().end() ? option.get_default_str() : text_of(settings, *setting);
}

// A refusal comes after the values, whose sources show where to correct it.
int show(const CLI::App& command, const Layers& layers, const RunOptions& run) {
  const ParticipationOptions& options = run.participation;
  const Output output(options.json);
  const RunSettings settings =
      completed(options.settings, settings_given(command), options.training.batch);
  for (const CLI::Option* option : settable_options(command)) {
    const std::string name = option->get_lnames().front();
    const std::string key = original_name(name);
    const std::string value = value_of(*option, key, settings);
    const std::string source = layers.source(name);
    output.event({{"event", "setting"}, {"name", key}, {"value", value}, {"source", source}});
    output.say(fmt::format("{:<20} {:<24} {}", name, value, source));
  }
  const auto problem = problem_with_run(run);
  return problem ? output.fail(*problem) : 0;
}

}  // namespace

void declare_config(CLI::App& program, const Layers& layers, int& exit_code) {
  CLI::App* config = program.add_subcommand("config", "Inspect the configuration");
  config->require_subcommand(1);
  config->footer(
      "Example:\n"
      "  moshpit config show --lr 0.1");
  CLI::App* command = config->add_subcommand(
      "show", "Check the options of 'moshpit run', and print each value and its source");
  const auto options = std::make_shared<RunOptions>();
  declare_run_options(*command, *options);
  command->footer(
      "Example:\n"
      "  moshpit config show RUN.toml --set lr=0.1");
  declare_layers(*command, options->file);
  command->callback(
      [command, &layers, options, &exit_code] { exit_code = show(*command, layers, *options); });
}

}  // namespace moshpit
