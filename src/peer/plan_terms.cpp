#include "peer/plan_terms.hpp"

#include <array>
#include <fmt/format.h>
#include <map>
#include <sstream>

#include "base/bytes.hpp"
#include "base/fragments.hpp"
#include "base/hash.hpp"
#include "base/mode_name.hpp"

namespace moshpit {
namespace {

using PlanTerms = std::map<std::string, std::string>;

constexpr const char* length_term = "the length";

PlanTerms fields_of(const RunPlan& plan) {
  constexpr std::array merge_rules{"auto", "add", "replace"};
  const auto text = [](const auto& value) { return fmt::format("{}", value); };
  const bool adapts = plan.largest_group > 0;
  return {
      {"the model", "'" + plan.model + "'"},
      {length_term, length_in_words(plan)},
      {"mode", name_of(plan.mode)},
      {"grid",
       adapts ? fmt::format("adaptive (groups of {})", plan.largest_group) : plan.grid.text()},
      {"rounds", text(plan.rounds)},
      {"period", text(plan.period)},
      {"the period in seconds", text(seconds(plan.period_time))},
      {"overlap", text(plan.overlap)},
      {"fragments", text(plan.fragments)},
      {"merge", merge_rules.at(static_cast<std::size_t>(plan.merge))},
      {"slow_momentum", text(plan.slow_momentum)},
      {"target_batch", text(plan.target_batch)},
      {"state_every", text(plan.state_every)},
      {"outer_lr", text(plan.outer_rate)},
      {"outer_momentum", text(plan.outer_momentum)},
      {"outlier_factor", text(plan.outlier_factor)},
      {"weight_limit", text(plan.weight_limit)},
      {"seed", text(plan.seed)},
      {"codec", text(name_of(plan.codec))},
      {"state_codec", text(name_of(plan.state_codec))},
  };
}

// The settings are free text: a line that is not "NAME = VALUE" is a name by itself.
PlanTerms settings_of(const RunPlan& plan, const std::vector<std::string>& adopted) {
  constexpr std::string_view sign = " = ";
  PlanTerms terms;
  std::istringstream lines(plan.settings);
  for (std::string line; std::getline(lines, line);) {
    const std::size_t at = line.find(sign);
    terms[line.substr(0, at)] += at == std::string::npos ? "set" : line.substr(at + sign.size());
  }
  for (const std::string& name : adopted) terms.erase(name);
  return terms;
}

void add_differences(PlanTerms run, PlanTerms own, std::vector<std::string>& differences) {
  for (const auto& [name, value] : own) run.try_emplace(name, "unset");
  for (const auto& [name, value] : run) {
    const std::string& mine = own.try_emplace(name, "unset").first->second;
    if (mine != value) differences.push_back(fmt::format("{} is {} and not {}", name, value, mine));
  }
}

}  // namespace

// Auto mode's averaging steps are nothing that a user has chosen.
std::string length_in_words(const RunPlan& plan) {
  if (plan.samples > 0) return fmt::format("{} samples", plan.samples);
  if (plan.steps == 0) return "unlimited";
  if (plan.mode == TrainingMode::automatic) return fmt::format("{} steps", last_position(plan));
  return fmt::format("{} averaging steps (up to {} optimizer steps)", plan.steps,
                     optimizer_steps_until(plan, plan.steps - 1));
}

std::uint64_t model_digest(const RunPlan& plan) {
  const std::string text = fmt::format("{} {} {} {} {}", name_of(plan.mode), plan.elements,
                                       plan.attachments, plan.frozen, plan.model);
  return read_little_endian<std::uint64_t>(sha256(as_bytes(text)));
}

std::string plan_difference(const RunPlan& run, const RunPlan& own,
                            const std::vector<std::string>& adopted) {
  std::vector<std::string> differences;
  add_differences(settings_of(run, adopted), settings_of(own, adopted), differences);
  add_differences(fields_of(run), fields_of(own), differences);
  return fmt::format("{}", fmt::join(differences, ", "));
}

std::vector<std::string> plan_changes(const RunPlan& before, const RunPlan& after) {
  std::vector<std::string> changes;
  PlanTerms old = fields_of(before);
  for (const auto& [name, value] : fields_of(after)) {
    if (value != old[name] && name != length_term)
      changes.push_back(fmt::format("{} from {} to {}", name, old[name], value));
  }
  if (before.settings != after.settings) changes.emplace_back("settings");
  return changes;
}

std::optional<Error> objection_to(const RunPlan& run, const Arrival& arrival) {
  if (!arrival.plan) return std::nullopt;
  const std::string difference = plan_difference(run, *arrival.plan, arrival.adopted_settings);
  if (difference.empty()) return std::nullopt;
  return Error(ErrorCode::incompatible,
               "The run has another plan than this peer: " + difference +
                   ". Use the same settings on all machines, or a new invite for another run.");
}

std::uint64_t plan_digest(const RunPlan& plan, const std::vector<std::string>& adopted) {
  std::string text = std::to_string(plan.elements);
  for (const PlanTerms& terms : {settings_of(plan, adopted), fields_of(plan)}) {
    for (const auto& [name, value] : terms) text += fmt::format("\n{} = {}", name, value);
  }
  return read_little_endian<std::uint64_t>(sha256(as_bytes(text)));
}

}  // namespace moshpit
