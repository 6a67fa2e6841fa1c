// The checkpoints of auto mode. As in moshpit-sgd mode, they hold this peer's own weights and its
// optimizer state. Both are read from the model, so the shadow is averaged on during a save.
#pragma once

#include "checkpoint/checkpoint_folder.hpp"
#include "train/auto_training.hpp"

namespace moshpit {

// The streams use only `model`, which must outlive them and must not train meanwhile.
CheckpointSource checkpoint_of(AutoTraining& training, const TrainedModel& model,
                               const RunPlan& plan);

}  // namespace moshpit
