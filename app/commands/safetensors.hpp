// Arranges weights as a safetensors file: the length of a JSON header, the header, and the tensors
// without gaps. Any thread.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "moshpit/weights.hpp"

namespace moshpit {

struct SafetensorsFile {
  std::string header;  // with its length before it
  std::vector<NamedTensor> tensors;
  std::vector<std::string> warnings;  // about what the format cannot express

  // The whole file, in order. They point into this object and into the checkpoint.
  std::vector<std::string_view> pieces() const;
};

// A tied tensor is written under each name. Extra state becomes a tensor if it is one, and goes
// into the metadata otherwise.
Result<SafetensorsFile> as_safetensors(const Checkpoint& checkpoint, Weights weights);

}  // namespace moshpit
