// What resuming needs of its folder and of the other options, with --resume or a pre-made invite.
#pragma once

#include <optional>
#include <string>

#include "app/commands/participation.hpp"

namespace moshpit {

// The newest good one in the folder.
Result<LoadedCheckpoint> checkpoint_to_resume(const std::string& folder);

// Those of the checkpoint's plan. An option that differs is an error, except for --lr.
Result<RunSettings> settings_to_resume(const RunPlan& plan, const ParticipationOptions& options);

// Without this option the run takes the batch size of its first peer, and machines differ in that.
constexpr const char* adopted_setting = "rate-batch";

// With a pre-made invite, only the folder of --checkpoints can be resumed.
std::optional<Error> problem_with_resume(const std::string& resume, const std::string& checkpoints);

// With a pre-made invite, every machine brings the whole plan, so the defaults must match the
// checkpoint too. The learning rate may change. Requires: the options' settings are completed.
Result<RunSettings> settings_to_continue(const RunPlan& of_checkpoint,
                                         const ParticipationOptions& own);

// decide(), with errors that name the folder of the checkpoint.
Result<Course> course_from(const std::string& folder, const Circumstances& circumstances);

}  // namespace moshpit
