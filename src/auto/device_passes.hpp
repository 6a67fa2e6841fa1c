// DevicePasses: lets a GPU make the passes over its weights, so that only packed changes cross the
// bus. The device has its own copy of each anchor, and adds the means to it. Pure.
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
  // Copies the anchor to the device if it can make the next passes, or frees an outdated copy.
  void host_has_passed(std::uint32_t fragment, OwnChange& change, const PassOrder& order);

 private:
  bool prepare();
  void load(std::uint32_t fragment, const Values& anchor);
  std::span<float> part(std::uint32_t fragment) const;

  const FragmentShapes& shapes_;
  const TrainedModel& model_;
  const DevicePacker* packer_;
  std::vector<bool> is_loaded_;
  std::vector<bool> has_drift_;
  bool was_tried_ = false;
};

}  // namespace moshpit
