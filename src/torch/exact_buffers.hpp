// ExactBuffers: the memory behind TrainedModel::attachments. It holds the bytes of the buffers that
// are not always averaged, and the values that the running statistics began with. The latter keep a
// batch norm that stays in eval mode exact, although a codec rounds it. One thread: the training
// thread.
#pragma once

#include <cstddef>
#include <span>
#include <vector>

#include "torch/module_tensors.hpp"
#include "torch/tensor_layout.hpp"

namespace moshpit {

class ExactBuffers {
 public:
  // The length and the address of bits() are the same for every layout of the same tensors.
  void arrange(const std::vector<ModuleTensor>& tensors, const TensorLayout& layout);

  std::span<float> bits() { return bits_; }
  void note_first_statistics();
  void fetch();  // from the module's buffers into bits()
  void store();  // and back

  // Gives each running statistic in `part` of the flat vector its first values again, if averaging
  // has only rounded them. All peers decide alike, because they have the same first values.
  void undo_rounding(std::span<float> flat, std::span<const float> part) const;

 private:
  struct Place {
    ModuleTensor listed;
    std::size_t first = 0;  // in bits_
  };

  void copy_out(const Place& place);

  std::vector<Place> buffers_;
  std::vector<Place> statistics_;
  std::vector<float> bits_;
};

}  // namespace moshpit
