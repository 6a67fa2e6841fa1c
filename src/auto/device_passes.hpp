// DevicePasses: lets a GPU make the passes over its weights, so that only packed changes cross the
// bus. Each pass gets the host's anchor, of which the device may keep a copy. Pure.
#pragma once

#include <cstdint>
#include <vector>

#include "auto/fragment_shapes.hpp"
#include "auto/own_change.hpp"
#include "moshpit/trained_model.hpp"

namespace moshpit {

class DevicePasses {
 public:
  // The arguments outlive it.
  DevicePasses(const FragmentShapes& shapes, const TrainedModel& model);

  // False if the model has no packer, or that has given up.
  bool is_in_use() const { return packer_ != nullptr; }
  // False if nothing has changed, and the host is to make this pass.
  bool pass(std::uint32_t fragment, OwnChange& change, const PassOrder& order);
  // Restores W for a pass of the host.
  void end_drift(std::uint32_t fragment);

 private:
  bool prepare();
  void describe(std::uint32_t fragment);

  const FragmentShapes& shapes_;
  const TrainedModel& model_;
  const DevicePacker* packer_;
  std::vector<bool> is_described_;
  std::vector<bool> has_drift_;
  bool was_tried_ = false;
};

}  // namespace moshpit
