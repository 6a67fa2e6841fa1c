// LocalWeights: makes the passes of the training side over a model, wherever its weights lie: in
// main memory, behind fetch and store, or on a device. Pure.
//
// The averaging side may run during any callback of the model.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include "auto/device_passes.hpp"
#include "auto/fragment_shapes.hpp"
#include "auto/own_change.hpp"
#include "auto/weight_memory.hpp"
#include "moshpit/trained_model.hpp"

namespace moshpit {

class LocalWeights {
 public:
  // One for each fragment. Nothing leaves the fragment out.
  using Orders = std::vector<std::optional<PassOrder>>;

  // The arguments outlive it.
  LocalWeights(const FragmentShapes& shapes, const TrainedModel& model)
      : shapes_(shapes), model_(model) {}

  // A copy of each fragment's weights.
  std::vector<Values> read() const;
  void write(std::span<const float> weights);
  // Returns over how many values it has passed, once for applying and once for packing.
  std::size_t pass(std::span<OwnChange> changes, const Orders& orders);
  bool packs_on_device() const { return device_.is_in_use(); }

 private:
  std::span<float> part(std::uint32_t first, std::uint32_t last) const;
  WeightMemory in_place() const;
  bool pass_over(std::uint32_t fragment, OwnChange& change, const WeightMemory& memory,
                 const PassOrder& order);
  void pass_by_copy(std::span<OwnChange> changes, const Orders& orders, std::uint32_t first,
                    std::uint32_t last);

  const FragmentShapes& shapes_;
  const TrainedModel& model_;
  WeightMemory copy_ = WeightMemory::of_floats({model_.parameters});
  DevicePasses device_{shapes_, model_};
  std::vector<DriftVector> drifts_{shapes_.count()};
  std::size_t passed_ = 0;
};

}  // namespace moshpit
