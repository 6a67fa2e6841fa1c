// The checkpoints of auto mode. As in moshpit-sgd mode, they hold this peer's own weights and its
// optimizer state. Both are read from the model, so averaging goes on during a save.
#pragma once

#include "auto/auto_training.hpp"
#include "checkpoint/checkpoint_folder.hpp"

namespace moshpit {

// The streams use only `model`, which must outlive them and must not train meanwhile.
CheckpointSource checkpoint_of(AutoTraining& training, const TrainedModel& model,
                               const RunPlan& plan);

}  // namespace moshpit
