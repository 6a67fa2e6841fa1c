// FixedTensors: the tensors that are not averaged because training should not change them: frozen
// parameters and constant buffers. It warns if one changes all the same, as EMA weights do. It
// looks at about a thousand values of each tensor. One thread: the training thread.
#pragma once

#include <cstdint>
#include <vector>

#include "base/bytes.hpp"
#include "torch/module_tensors.hpp"
#include "torch/tensor_layout.hpp"

namespace moshpit {

class FixedTensors {
 public:
  FixedTensors() = default;
  FixedTensors(const std::vector<ModuleTensor>& tensors, const TensorLayout& layout);

  // TrainedModel::frozen: a number that other frozen weights would hardly have; 0 without any.
  std::uint64_t fingerprint() const;

  // Notes the values to compare with, unless it has them. Weights may be loaded until then.
  void watch();
  void forget() { is_watching_ = false; }
  // Warns with TORCH_WARN, once for each tensor that has changed since watch().
  void warn_of_changes();

 private:
  struct Watched {
    ModuleTensor listed;
    Bytes sample;
  };

  std::vector<torch::Tensor> frozen_;
  std::vector<Watched> watched_;
  bool is_watching_ = false;
};

}  // namespace moshpit
