// What --resume needs of its folder and of the other options.
#pragma once

#include <string>

#include "app/commands/participation.hpp"

namespace moshpit {

// The newest good one in the folder.
Result<LoadedCheckpoint> checkpoint_to_resume(const std::string& folder);

// Those of the checkpoint's plan. An option that differs is an error, except for --lr.
Result<RunSettings> settings_to_resume(const RunPlan& plan, const ParticipationOptions& options);

}  // namespace moshpit
