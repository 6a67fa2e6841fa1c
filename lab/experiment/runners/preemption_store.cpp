#include "lab/experiment/runners/preemption_store.hpp"

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "lab/experiment/runners/data_fingerprint.hpp"
#include "models/data/read.hpp"

namespace moshpit {

NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE(TrainingTally::Point, samples, seconds, loss)
NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE(TrainingTally::Counts, steps, samples, computed, averaged,
                                   taken_over, alone, failed)
NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE(PreemptionOutcome, curve, counts, losses, kills, founder_killed,
                                   rejoins, failures, seconds)

namespace {

Result<std::string> fingerprint_of_data(const PreemptionPlan& plan) {
  if (plan.data.empty()) return std::string("drawn");
  if (plan.settings.model.starts_with("albert")) return fingerprint_of_text(plan.data);
  const auto images = read_dataset(plan.data);
  if (!images) return images.error();
  return fingerprint(*images);
}

}  // namespace

Result<PreemptionStore> PreemptionStore::open(const std::filesystem::path& folder,
                                              const PreemptionPlan& plan) {
  auto data = fingerprint_of_data(plan);
  if (!data) return data.error();
  auto lines = KeyedLines::open(folder);
  if (!lines) return lines.error();
  return PreemptionStore(*std::move(lines), *std::move(data));
}

std::optional<PreemptionOutcome> PreemptionStore::find(const PreemptionPlan& plan) const {
  return lines_.find_as<PreemptionOutcome>(key_of(plan));
}

void PreemptionStore::add(const PreemptionPlan& plan, const PreemptionOutcome& outcome) {
  lines_.add(key_of(plan), outcome);
}

std::string PreemptionStore::key_of(const PreemptionPlan& plan) const {
  std::string key = fmt::format("{}data {} steps {} batch {} kill every {} away {} seed {}",
                                to_text(plan.settings), data_, plan.steps, plan.target_batch,
                                plan.kill_every, plan.away, plan.seed);
  for (const Machine& device : plan.devices) {
    key += fmt::format(" | {} {} {}", device.effort, device.batch, device.bandwidth);
  }
  return key;
}

}  // namespace moshpit
