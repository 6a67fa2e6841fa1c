#include "app/commands/resume_check.hpp"

#include <filesystem>
#include <system_error>
#include <vector>

namespace moshpit {

Result<LoadedCheckpoint> checkpoint_to_resume(const std::string& folder) {
  constexpr const char* fix = " Pass --resume the folder that --checkpoints wrote to.";
  std::error_code unknown;
  if (!std::filesystem::is_directory(folder, unknown)) {
    return Error(ErrorCode::io, "The folder " + folder + " does not exist." + fix);
  }
  auto loaded = load_newest_checkpoint(folder);
  if (loaded) return loaded;
  // The message goes on after the folder's name if the folder has damaged checkpoints.
  const std::string why = loaded.error().message();
  return why.ends_with(folder + ".") ? Error(ErrorCode::io, why + fix) : loaded.error();
}

Result<RunSettings> settings_to_resume(const RunPlan& plan, const ParticipationOptions& options) {
  auto settings = run_settings_from(plan.settings);
  if (!settings) return settings;
  std::vector<std::string> fixed = settings_given(*options.command);
  std::erase(fixed, "rate");
  const std::string conflict = difference(*settings, options.settings, fixed);
  if (conflict.empty()) return settings;
  return Error(
      ErrorCode::incompatible,
      "The checkpoint's " + conflict + ". Remove your setting to resume with the checkpoint's.");
}

}  // namespace moshpit
