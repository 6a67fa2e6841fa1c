#include "auto/device_passes.hpp"

#include <algorithm>
#include <utility>

#include "auto/device_messages.hpp"
#include "auto/device_trial.hpp"

namespace moshpit {

DevicePasses::DevicePasses(const FragmentShapes& shapes, const TrainedModel& model)
    : shapes_(shapes),
      model_(model),
      packer_(model.packer ? &*model.packer : nullptr),
      is_loaded_(shapes.count()),
      has_drift_(shapes.count()) {}

std::span<float> DevicePasses::part(std::uint32_t fragment) const {
  return model_.parameters.subspan(shapes_.range(fragment).begin, shapes_.range(fragment).size());
}

bool DevicePasses::prepare() {
  const bool is_trusted = std::exchange(was_tried_, true) || agrees_with_host(*packer_);
  if (packer_->prepare(is_trusted)) return true;
  packer_ = nullptr;
  return false;
}

void DevicePasses::load(std::uint32_t fragment, const Values& anchor) {
  is_loaded_[fragment] = !anchor.empty();
  std::ranges::copy(anchor, part(fragment).begin());
  packer_->load(part(fragment), anchor.empty() ? "" : rows_message(shapes_.chunks(fragment)));
}

bool DevicePasses::pass(std::uint32_t fragment, OwnChange& change, const PassOrder& order) {
  if (!is_in_use() || !change.device_has_anchor() || !prepare()) return false;
  const Pass next = change.begin_pass(order);  // the averaging side may have run meanwhile
  if (!change.device_has_anchor() || !suits_device(next)) return false;
  auto result = result_from(next, packer_->pass(part(fragment), pass_message(next)));
  if (!result) return false;
  has_drift_[fragment] = next.drift.is_kept;
  change.end_pass(order, *std::move(result));
  change.device_got_anchor();
  return true;
}

void DevicePasses::end_drift(std::uint32_t fragment) {
  if (!is_in_use() || !has_drift_[fragment]) return;
  has_drift_[fragment] = false;
  packer_->pass(part(fragment), pass_message({shapes_.range(fragment), {}, {}, {}, {}}));
}

// A pack follows a local step, so by then the device knows how much memory training needs.
void DevicePasses::host_has_passed(std::uint32_t fragment, OwnChange& change,
                                   const PassOrder& order) {
  if (!is_in_use() || change.device_has_anchor()) return;
  if (is_loaded_[fragment]) load(fragment, {});
  if (order.kind != PassOrder::Kind::pack || !suits_device(order) || !prepare()) return;
  if (change.has_news()) return;
  change.device_got_anchor();
  load(fragment, change.anchor());
}

}  // namespace moshpit
