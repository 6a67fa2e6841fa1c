#include "app/experiment/preemption_store.hpp"

#include <fmt/format.h>
#include <nlohmann/json.hpp>
#include <set>

#include "base/hash.hpp"
#include "moshpit/ids.hpp"

namespace moshpit {

NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE(TrainingTally::Point, samples, seconds, loss)
NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE(TrainingTally::Counts, steps, samples, computed, averaged,
                                   taken_over, alone, failed)
NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE(PreemptionOutcome, curve, counts, losses, kills, founder_killed,
                                   rejoins, failures, seconds)

namespace {

// In the order of their names. std::filesystem throws where something cannot be looked at.
std::set<std::filesystem::path> files_of(const std::filesystem::path& data) {
  if (data.empty()) return {};
  if (!std::filesystem::is_directory(data)) return {data};
  std::set<std::filesystem::path> files;
  const auto options = std::filesystem::directory_options::follow_directory_symlink |
                       std::filesystem::directory_options::skip_permission_denied;
  for (const auto& entry : std::filesystem::recursive_directory_iterator(data, options)) {
    if (entry.is_regular_file()) files.insert(entry.path());
  }
  return files;
}

Result<std::string> looks_of(const std::filesystem::path& data) {
  try {
    Hasher hasher;
    for (const auto& file : files_of(data)) {
      const auto changed = std::filesystem::last_write_time(file).time_since_epoch().count();
      hasher.add(as_bytes(fmt::format("{} {} {}\n", file.lexically_relative(data).string(),
                                      std::filesystem::file_size(file), changed)));
    }
    return RunId{hasher.digest()}.brief();
  } catch (const std::filesystem::filesystem_error& trouble) {
    return Error(ErrorCode::io,
                 fmt::format("'{}' cannot be read ({}): name a file or a folder with --data",
                             data.string(), trouble.code().message()));
  }
}

}  // namespace

Result<PreemptionStore> PreemptionStore::open(const std::filesystem::path& folder,
                                              const std::filesystem::path& data) {
  auto looks = looks_of(data);
  if (!looks) return looks.error();
  auto lines = KeyedLines::open(folder);
  if (!lines) return lines.error();
  return PreemptionStore(*std::move(lines), *std::move(looks));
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
