// The hyperparameters of an optimizer as the text that peers of a collective run compare
// (TrainedModel::optimizer_settings). One thread: the training thread.
#pragma once

#include <string>
#include <torch/torch.h>

namespace moshpit {

// At most 200 bytes, such as "SGD lr=0.1 weight_decay=0 momentum=0.9 dampening=0 nesterov=false".
// The order of the parameter groups does not matter. Requires: SGD, Adam, AdamW or Lamb.
std::string describe_settings(const torch::optim::Optimizer& optimizer);

}  // namespace moshpit
