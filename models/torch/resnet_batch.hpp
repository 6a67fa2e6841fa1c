// Images and labels as tensors, and how well a residual network tells them apart.
#pragma once

#include <torch/torch.h>

#include "models/data/dataset.hpp"
#include "models/mlp/evaluation.hpp"
#include "models/torch/resnet.hpp"

namespace moshpit {

// The mean loss of the batch in nats, with its way back to the parameters.
torch::Tensor loss_of(ResNet& network, const Batch& batch, const ImageShape& shape);

// Over all examples but single ones that cannot be read, normalised by the running statistics;
// zeros if there are none, no numbers if nothing of a batch can be read: the rest alone would say
// something else. `problem`: with one that was left out, if any was.
Evaluation evaluate(ResNet& network, const Examples& examples, const GoesOn& goes_on = to_the_end,
                    std::string* problem = nullptr);

}  // namespace moshpit
