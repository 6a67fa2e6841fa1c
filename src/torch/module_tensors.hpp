// The tensors of a module and of its optimizer, each with its name and with the way in which peers
// share it. Tensors that cannot be trained are refused here. One thread: the training thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <torch/torch.h>
#include <vector>

#include "moshpit/result.hpp"

namespace moshpit {

enum class TensorRole : std::uint8_t {
  parameter,
  frozen,             // a parameter without gradients: compared, but not sent
  averaged_frozen,    // a frozen parameter that ModuleOptions::averaged names
  averaged_buffer,    // a buffer that ModuleOptions::averaged names
  running_statistic,  // a buffer called running_*
  batch_count,        // num_batches_tracked of a batch norm without momentum
  buffer,             // any other buffer: late and resumed peers get it bit for bit
  optimizer_state,
  step_count,  // the optimizer steps of one parameter
};

struct ModuleTensor {
  TensorRole role = TensorRole::parameter;
  std::string name;
  torch::Tensor tensor;  // for a step_count, its parameter
  // What lies in the flat vector: `tensor` itself, a count as a float, or nothing (undefined).
  torch::Tensor values;
  std::vector<std::int64_t> shape;  // of `tensor`, when it was listed
  torch::ScalarType dtype = torch::kFloat32;
  std::size_t at = 0;  // the offset of `values` in the flat vector

  bool is_frozen() const {
    return role == TensorRole::frozen || role == TensorRole::averaged_frozen;
  }
};

// Parameters, buffers, batch counts, optimizer state and step counts, each in the order of the
// module or the optimizer. A tied tensor is listed once. `optimizer` may be null. The errors are
// those of ModuleVectors::of().
Result<std::vector<ModuleTensor>> list_tensors(torch::nn::Module& module,
                                               torch::optim::Optimizer* optimizer,
                                               const std::vector<std::string>& averaged);

// Throws c10::Error if a tensor that peers share has another shape or dtype than it was listed
// with. The callbacks of a TrainedModel cannot return an error.
void require_same_form(const ModuleTensor& listed);

}  // namespace moshpit
