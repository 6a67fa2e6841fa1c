// WeightMemory: a model's own tensors in main memory, as one vector of floats. A pass reads and
// writes it a stretch at a time, so 16-bit and strided tensors are converted in the cache. Pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include "base/fragments.hpp"
#include "moshpit/trained_model.hpp"
#include "moshpit/values.hpp"

namespace moshpit {

// Contiguous bf16, the usual kind of 16-bit tensor, has loops of its own. `draw` is random.
void widen_bf16(const std::uint16_t* halves, std::span<float> out);
void round_to_bf16(std::span<const float> values, std::uint64_t draw, std::uint16_t* halves);

class WeightMemory {
 public:
  explicit WeightMemory(std::vector<TensorView> tensors);
  static WeightMemory of_floats(const std::vector<std::span<float>>& pieces);

  bool empty() const { return tensors_.empty(); }

  // Null unless these values lie there as consecutive floats. Requires: count > 0.
  float* floats_at(std::size_t first, std::size_t count) const;
  // The same for bf16.
  std::uint16_t* bf16_at(std::size_t first, std::size_t count) const;
  // The room.size() values from `first` on: in their own memory if they lie there as consecutive
  // floats, and otherwise in the room.
  std::span<float> read(std::size_t first, std::span<float> room) const;
  Values copy(Range range) const;
  // Takes back what read() gave, and may change it. With a seed, 16-bit tensors round up or down at
  // random, or small averages would be lost. Those that get a value that is not finite may keep
  // their old ones.
  void write(std::size_t first, std::span<float> values, std::optional<std::uint64_t> seed) const;

 private:
  void* contiguous_at(std::size_t first, std::size_t count, Codec type) const;
  template <class Visit>
  void for_each_tensor(std::size_t first, std::span<float> values, Visit visit) const;

  std::vector<TensorView> tensors_;
  std::vector<std::size_t> starts_{0};  // of each tensor, and the end of the last
};

}  // namespace moshpit
