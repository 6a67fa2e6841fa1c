// The order of a module's tensors in the flat vector, and the text that describes it to other
// peers (TrainedModel::layout): one line for each tensor, such as "parameter out.weight [1, 16]".
// Checkpoints store that text, so its format is fixed. Any thread.
#pragma once

#include <cstddef>
#include <set>
#include <string>
#include <vector>

#include "moshpit/result.hpp"
#include "torch/module_tensors.hpp"

namespace moshpit {

struct TensorLayout {
  std::string text;                // empty for the layout of release 0.1.0
  std::vector<std::size_t> order;  // indices of all listed tensors
  // Names of buffers. The layouts of releases 0.1.0 and 0.2.0 have none.
  std::set<std::string> tracked = {};

  // Whether the tensor is always averaged, in TrainedModel::statistics.
  bool is_statistic(const ModuleTensor& listed) const;
  // Whether the tensor is averaged once a peer has changed it (TrackedBuffers).
  bool is_tracked(const ModuleTensor& listed) const;
  // Whether the tensor counts in TrainedModel::frozen.
  bool is_compared(const ModuleTensor& listed) const;
};

// The layout that a run gets if this module starts it.
std::string own_layout(const std::vector<ModuleTensor>& tensors);

// Matches the tensors by name with the lines of `text`. In every layout the order is: parameters,
// statistics, other buffers, optimizer state, step counts. The error, ErrorCode::incompatible,
// names the first difference.
Result<TensorLayout> match_layout(const std::vector<ModuleTensor>& tensors, std::string text);

}  // namespace moshpit
