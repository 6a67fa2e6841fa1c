// Compares a device's kernels with the CPU's on made-up weights, before they touch the model. Pure.
#pragma once

#include "moshpit/trained_model.hpp"

namespace moshpit {

bool agrees_with_host(const DevicePacker& packer);

}  // namespace moshpit
