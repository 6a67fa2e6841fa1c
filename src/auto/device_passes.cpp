#include "auto/device_passes.hpp"

#include <utility>

#include "auto/device_messages.hpp"
#include "auto/device_trial.hpp"

namespace moshpit {

DevicePasses::DevicePasses(const FragmentShapes& shapes, const TrainedModel& model)
    : shapes_(shapes),
      model_(model),
      packer_(model.packer ? &*model.packer : nullptr),
      is_described_(shapes.count()),
      has_drift_(shapes.count()) {}

bool DevicePasses::prepare() {
  const bool is_trusted = std::exchange(was_tried_, true) || agrees_with_host(*packer_);
  if (packer_->prepare(is_trusted)) return true;
  packer_ = nullptr;
  return false;
}

void DevicePasses::describe(std::uint32_t fragment) {
  if (is_described_[fragment]) return;
  is_described_[fragment] = true;
  const Range range = shapes_.range(fragment);
  packer_->load(model_.parameters.subspan(range.begin, range.size()),
                rows_message(shapes_.chunks(fragment)));
}

bool DevicePasses::pass(std::uint32_t fragment, OwnChange& change, const PassOrder& order) {
  if (!is_in_use() || !suits_device(order) || change.is_discarded() || !prepare()) return false;
  describe(fragment);
  const Pass next = change.begin_pass(order);  // the averaging side may have run meanwhile
  if (!suits_device(next)) return false;
  const PassTarget target = change.device_has_anchor() ? PassTarget::cached : PassTarget::fragment;
  auto result = result_from(next, packer_->pass(next.anchor, pass_message(next, target)));
  if (!result) return false;
  has_drift_[fragment] = next.drift.is_kept;
  change.end_pass(order, *std::move(result));
  change.device_got_anchor();
  return true;
}

void DevicePasses::end_drift(std::uint32_t fragment) {
  if (!is_in_use() || !has_drift_[fragment]) return;
  has_drift_[fragment] = false;
  packer_->pass({}, pass_message({shapes_.range(fragment), {}, {}, {}, {}}, PassTarget::fragment));
}

}  // namespace moshpit
