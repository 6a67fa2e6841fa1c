#include "lab/experiment/runners/run_store.hpp"

#include <nlohmann/json.hpp>
#include <utility>

namespace moshpit {

NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE(CurvePoint, samples, seconds, accuracy)
NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE(TrainingCurve, points, own_accuracy)
NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE(AveragingTally, steps, seconds, rounds, rounds_averaged, members,
                                   rounds_failed)
NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE(TrainingResult, curve, tally, charged_samples_per_second)

Result<RunStore> RunStore::open(const std::filesystem::path& folder,
                                const std::filesystem::path& program) {
  auto lines = KeyedLines::open(folder, program);
  if (!lines) return lines.error();
  return RunStore(*std::move(lines));
}

std::optional<TrainingResult> RunStore::find(const std::string& key) const {
  auto found = lines_.find_as<TrainingResult>(key);
  if (found && found->curve.points.empty()) return std::nullopt;  // no result of ours
  return found;
}

void RunStore::add(const std::string& key, const TrainingResult& result) {
  lines_.add(key, result);
}

}  // namespace moshpit
