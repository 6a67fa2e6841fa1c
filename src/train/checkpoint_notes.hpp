// What a Trainer keeps in a checkpoint beside the run's state. All of it is optional, because older
// checkpoints lack it. Any thread.
#pragma once

#include <string_view>

#include "moshpit/checkpoint.hpp"
#include "train/partial_period.hpp"

namespace moshpit {

// 0 unless the checkpoint has a note of this name with a finite, positive number.
double noted_amount(const Checkpoint& checkpoint, std::string_view name);

void add_partial_period(Checkpoint& checkpoint, PartialPeriod period);
// At most a whole period of the checkpoint's plan, and only finite values.
PartialPeriod partial_period_in(const Checkpoint& checkpoint);

}  // namespace moshpit
