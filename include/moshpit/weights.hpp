// The weights in a checkpoint as named tensors, like PyTorch's state_dict(). `moshpit export` and
// moshpit.load_state_dict() both get them from here. Any thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "moshpit/checkpoint.hpp"

namespace moshpit {

struct TensorType {
  std::string_view name;         // as in torch.float32
  std::string_view libtorch;     // as c10::toString() writes it
  std::string_view safetensors;  // empty if that format has no such dtype
  std::size_t size = 0;          // of an element, in bytes
  std::string_view part = {};    // of a complex dtype: that of its real and imaginary parts
};

// By its name in PyTorch or in LibTorch. Null if there is none.
const TensorType* tensor_type(std::string_view name);

struct NamedTensor {
  std::string name;
  const TensorType* type = nullptr;
  std::vector<std::uint64_t> shape;
  std::span<const std::byte> bytes;  // row-major; in the checkpoint or in `storage`
  std::shared_ptr<const std::vector<std::byte>> storage = {};
  std::string tied_to = {};  // the earlier tensor for which this is another name, if any
};

struct Weights {
  std::vector<NamedTensor> tensors;  // parameters and persistent buffers; names are unique
  std::string extra_state;           // JSON (python/moshpit/_state/extra_state.py), or empty
  std::uint64_t frozen = 0;          // the number of frozen parameters, which no checkpoint holds
  std::string first_frozen;          // the name of one
};

// Loads a checkpoint file, or the newest good one of a folder.
Result<LoadedCheckpoint> load_file_or_newest(const std::string& path);

// Whether weights_of() knows the names: the plan has a layout, or is that of the program's MLP.
bool names_its_tensors(const RunPlan& plan);

// `layout` stands in for the plan's if that has none. Requires: the checkpoint outlives the result.
Result<Weights> weights_of(const Checkpoint& checkpoint, const std::string& layout = "");

}  // namespace moshpit
