#include "app/options/idle_options.hpp"

#include <fmt/format.h>
#include <string_view>

#include "app/options/aliases.hpp"
#include "app/options/mode_option.hpp"

namespace moshpit {
namespace {

// The plan has the grid too, which may change as peers come and go.
constexpr const char* grid_options[] = {"grid", "expect", "group"};

// A setting of the run that says something to some models or optimizers only.
struct SettingOption {
  const char* name;
  std::string RunSettings::*whose;
  std::string_view beginning;  // of the names of those
};

constexpr SettingOption setting_options[] = {
    {"--hidden", &RunSettings::model, "mlp"},       {"--augment", &RunSettings::model, "resnet"},
    {"--sequence", &RunSettings::model, "albert"},  {"--vocabulary", &RunSettings::model, "albert"},
    {"--momentum", &RunSettings::optimizer, "sgd"},
};

std::string names(const std::vector<TrainingMode>& modes) {
  std::string text;
  for (const TrainingMode mode : modes)
    text += std::string(text.empty() ? "" : " or ") + name_of(mode);
  return text;
}

}  // namespace

std::vector<std::string> idle_options(const RunOptions& options) {
  const CLI::App& run = *options.participation.command;
  const bool resumes = !options.resume.empty();
  std::vector<std::string> sentences;
  const auto note = [&](const std::string& name, const std::string& why) {
    if (run.count("--" + name) == 0) return;
    sentences.push_back(fmt::format("--{} is ignored: {}.", preferred_name(name), why));
  };
  constexpr const char* has_a_plan = "a resumed run keeps the checkpoint's settings";
  for (const PlanOption& option : plan_options()) {
    if (resumes) {
      if (option.copy == nullptr) note(option.name, has_a_plan);
    } else if (!option.counts_in(options.participation.plan.mode)) {
      note(option.name, "it applies only to --mode " + names(option.modes));
    }
  }
  if (resumes) {
    for (const char* name : grid_options) note(name, has_a_plan);
    return sentences;  // settings other than the plan's are refused
  }
  for (const SettingOption& option : setting_options) {
    const std::string& trained = options.participation.settings.*option.whose;
    if (run.count(option.name) == 0 || trained.starts_with(option.beginning)) continue;
    sentences.push_back(
        fmt::format("{} is ignored: it does not apply to {}.", option.name, trained));
  }
  return sentences;
}

}  // namespace moshpit
