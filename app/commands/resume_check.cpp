#include "app/commands/resume_check.hpp"

#include <filesystem>
#include <system_error>
#include <vector>

#include "moshpit/meeting.hpp"

namespace moshpit {
namespace {

Error in_folder(const std::string& folder, const std::string& problem) {
  return Error(ErrorCode::incompatible,
               problem + " Use the settings that " + folder +
                   " was written with, or pass another folder with --checkpoints.");
}

}  // namespace

Result<LoadedCheckpoint> checkpoint_to_resume(const std::string& folder) {
  constexpr const char* fix = " Pass --resume the folder that --checkpoints wrote to.";
  std::error_code unknown;
  if (!std::filesystem::is_directory(folder, unknown)) {
    return Error(ErrorCode::io, "The folder " + folder + " does not exist." + fix);
  }
  auto loaded = load_newest_checkpoint(folder);
  if (loaded) return loaded;
  const Error& why = loaded.error();
  return why.cause() == ErrorCause::no_checkpoint ? Error(why.code(), why.message() + fix) : why;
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

std::optional<Error> problem_with_resume(const std::string& resume,
                                         const std::string& checkpoints) {
  if (resume.empty() || checkpoints.empty() || resume == checkpoints) return std::nullopt;
  return Error(ErrorCode::invalid_argument,
               "With a pre-made invite, the run resumes from the folder of --checkpoints by "
               "itself. Remove --resume.");
}

Result<RunSettings> settings_to_continue(const RunPlan& of_checkpoint,
                                         const ParticipationOptions& own) {
  const auto read = run_settings_from(of_checkpoint.settings);
  if (!read) return in_folder(own.training.checkpoints, "Another program wrote the checkpoint.");
  RunSettings saved = *read;
  saved.rate = own.settings.rate;
  std::vector<std::string> compared = settings_given(*own.command);
  for (const RunSetting& one : run_settings()) {
    if (one.name != adopted_setting) compared.push_back(one.name);
  }
  const std::string conflict = difference(saved, own.settings, compared);
  if (conflict.empty()) return saved;
  return in_folder(own.training.checkpoints, "The checkpoint's " + conflict + ".");
}

Result<Course> course_from(const std::string& folder, const Circumstances& circumstances) {
  auto course = decide(circumstances);
  const bool differs = !course && course.error().code() == ErrorCode::incompatible;
  return differs ? in_folder(folder, course.error().message()) : course;
}

}  // namespace moshpit
