// TrackedBuffers: averages a float32 buffer from the moment that any peer changes it, and leaves it
// exact until then. A codebook and a table of constants look alike when a run starts, so each has
// a place in TrainedModel::statistics, and a flag that says whether it has changed. The flags are
// averaged too. One thread: the training thread.
#pragma once

#include <cstddef>
#include <span>
#include <vector>

#include "torch/module_tensors.hpp"
#include "torch/tensor_layout.hpp"

namespace moshpit {

class TrackedBuffers {
 public:
  // `averaged` is the number of values that the layout averages in any case.
  void arrange(const std::vector<ModuleTensor>& tensors, const TensorLayout& layout,
               std::size_t averaged);

  // Those values, then the tracked buffers, then their flags. Empty if no buffer is tracked.
  std::span<float> statistics() { return statistics_; }

  // Takes the module's buffers as they are now for unchanged.
  void note_first_values();
  // While this is set, zeros stand for the tracked buffers, and each peer keeps its own.
  void keep_local(bool is_local) { is_local_ = is_local; }

  // From `averaged` and the module into statistics(), and back.
  void fetch(std::span<const float> averaged);
  void store(std::span<float> averaged);

 private:
  struct Buffer {
    torch::Tensor own;    // the module's
    torch::Tensor sent;   // a view of statistics_
    torch::Tensor first;  // in main memory
    bool has_changed = false;
  };

  std::span<float> flags() { return statistics().last(buffers_.size()); }

  std::vector<Buffer> buffers_;
  std::vector<float> statistics_;
  bool is_local_ = false;
};

}  // namespace moshpit
