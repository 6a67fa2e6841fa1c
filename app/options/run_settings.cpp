#include "app/options/run_settings.hpp"

#include <algorithm>
#include <charconv>
#include <cmath>
#include <fmt/format.h>
#include <sstream>

#include "app/options/aliases.hpp"

namespace moshpit {
namespace {

Error not_understood(const std::string& line) {
  return Error(ErrorCode::bad_data,
               "The run has a setting that this version of moshpit does not know, '" + line +
                   "'. Use the version that started the run.");
}

template <class Value>
bool read(const std::string& text, Value& value) {
  const char* end = text.data() + text.size();
  const auto result = std::from_chars(text.data(), end, value);
  return result.ec == std::errc() && result.ptr == end;
}

bool read(const std::string& text, std::string& value) {
  value = text;
  return true;
}

bool put(RunSettings& settings, const std::string& name, const std::string& text) {
  const auto& all = run_settings();
  const auto one = std::ranges::find(all, name, &RunSetting::name);
  if (one == all.end()) return false;
  return std::visit([&](auto field) { return read(text, settings.*field); }, one->field);
}

}  // namespace

const std::vector<RunSetting>& run_settings() {
  static const std::vector<RunSetting> all{
      {"model", &RunSettings::model,
       "Model: mlp, or one of the LibTorch models, which need script/setup --torch: resnet-small, "
       "resnet18, resnet34, resnet50, albert-tiny, albert-base or albert-large"},
      {"hidden", &RunSettings::hidden, "mlp: size of the hidden layer"},
      {"optimizer", &RunSettings::optimizer,
       "Optimizer: sgd or, with LibTorch, adam or lamb. ALBERT defaults to lamb"},
      {"rate", &RunSettings::rate,
       "Peak learning rate. It rises linearly during --warmup, stays constant until half of the "
       "run, then decays linearly to 0 (default: 0.05 for sgd, 0.001 for adam, 0.01 for lamb)"},
      {"rate-batch", &RunSettings::rate_batch,
       "Batch size that --lr is tuned for. Peers with smaller batches scale the learning rate down "
       "(default: the first peer's --batch)"},
      {"momentum", &RunSettings::momentum, "sgd: Nesterov momentum"},
      {"weight-decay", &RunSettings::weight_decay, "Weight decay"},
      {"warm-up", &RunSettings::warm_up,
       "Learning-rate warmup, in optimizer steps since the start of the run"},
      {"augment", &RunSettings::augment,
       "resnet: random crops and flips of CIFAR-10 and image folders, yes or no"},
      {"sequence", &RunSettings::sequence, "albert: sequence length in tokens"},
      {"vocabulary", &RunSettings::vocabulary, "albert: vocabulary size of the tokenizer"},
  };
  return all;
}

RunSettings completed(RunSettings settings, const std::vector<std::string>& given,
                      std::uint32_t batch) {
  const auto is_open = [&given](std::string_view name) {
    return std::ranges::find(given, name) == given.end();
  };
  if (is_open("optimizer") && settings.model.starts_with("albert")) settings.optimizer = "lamb";
  if (is_open("rate") && settings.optimizer == "adam") settings.rate = 1e-3;
  if (is_open("rate") && settings.optimizer == "lamb") settings.rate = 1e-2;
  if (is_open("rate-batch")) settings.rate_batch = batch;
  return settings;
}

double rate_for(const RunSettings& settings, std::uint32_t batch) {
  if (batch >= settings.rate_batch) return settings.rate;
  const double share = static_cast<double>(batch) / settings.rate_batch;
  return settings.rate * (settings.optimizer == "sgd" ? share : std::sqrt(share));
}

std::string text_of(const RunSettings& settings, const RunSetting& one) {
  return std::visit([&](auto field) { return fmt::format("{}", settings.*field); }, one.field);
}

std::string to_text(const RunSettings& settings) {
  std::string text;
  for (const RunSetting& one : run_settings()) {
    text += one.name + " = " + text_of(settings, one) + "\n";
  }
  return text;
}

Result<RunSettings> run_settings_from(const std::string& text) {
  if (!text.starts_with("model = ")) {
    return Error(ErrorCode::incompatible,
                 "This run was started by another program, such as a Python script, or with "
                 "--check-averaging. Join it the same way.");
  }
  RunSettings settings;
  std::istringstream lines(text);
  for (std::string line; std::getline(lines, line);) {
    const auto sign = line.find(" = ");
    if (sign == std::string::npos) return not_understood(line);
    if (!put(settings, line.substr(0, sign), line.substr(sign + 3))) return not_understood(line);
  }
  return settings;
}

std::string difference(const RunSettings& run, const RunSettings& own,
                       const std::vector<std::string>& asked) {
  std::string differences;
  for (const RunSetting& one : run_settings()) {
    const bool named = std::ranges::find(asked, one.name) != asked.end();
    const std::string theirs = text_of(run, one);
    const std::string mine = text_of(own, one);
    if (!named || theirs == mine) continue;
    if (!differences.empty()) differences += ", ";
    differences += fmt::format("{} is {} and not {}", preferred_name(one.name), theirs, mine);
  }
  return differences;
}

}  // namespace moshpit
