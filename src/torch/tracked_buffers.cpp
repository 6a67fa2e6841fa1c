#include "torch/tracked_buffers.hpp"

#include <algorithm>

namespace moshpit {

void TrackedBuffers::arrange(const std::vector<ModuleTensor>& tensors, const TensorLayout& layout,
                             std::size_t averaged) {
  buffers_.clear();
  std::size_t size = averaged;
  for (const std::size_t index : layout.order) {
    if (!layout.is_tracked(tensors[index])) continue;
    buffers_.push_back({tensors[index].tensor, {}, {}});
    size += static_cast<std::size_t>(buffers_.back().own.numel()) + 1;
  }
  statistics_.assign(buffers_.empty() ? 0 : size, 0);
  std::size_t at = averaged;
  for (Buffer& buffer : buffers_) {
    buffer.sent = torch::from_blob(&statistics_[at], buffer.own.sizes(), torch::kFloat32);
    at += static_cast<std::size_t>(buffer.own.numel());
  }
  note_first_values();
}

void TrackedBuffers::note_first_values() {
  for (Buffer& buffer : buffers_) {
    buffer.first = buffer.own.detach().cpu().clone();
    buffer.has_changed = false;
  }
}

void TrackedBuffers::fetch(std::span<const float> averaged) {
  if (buffers_.empty()) return;
  const auto rest = std::ranges::copy(averaged, statistics_.begin()).out;
  if (is_local_) return std::fill(rest, statistics_.end(), 0.0F);
  for (std::size_t i = 0; i < buffers_.size(); ++i) {
    Buffer& buffer = buffers_[i];
    buffer.sent.copy_(buffer.own.detach());
    buffer.has_changed = buffer.has_changed || !buffer.sent.equal(buffer.first);
    flags()[i] = buffer.has_changed ? 1 : 0;
    if (!buffer.sent.isinf().any().item<bool>()) continue;
    // Infinities, as in a mask, have no mean and stay with their peer. The Trainer repairs NaN.
    buffer.sent.copy_(
        torch::where(buffer.sent.isinf(), buffer.first.nan_to_num(0, 0, 0), buffer.sent));
  }
}

void TrackedBuffers::store(std::span<float> averaged) {
  std::ranges::copy(statistics().first(averaged.size()), averaged.begin());
  if (is_local_) return;
  for (std::size_t i = 0; i < buffers_.size(); ++i) {
    Buffer& buffer = buffers_[i];
    buffer.has_changed = buffer.has_changed || flags()[i] > 0;
    if (!buffer.has_changed) continue;
    const torch::Tensor own = buffer.own.data();
    own.copy_(torch::where(own.isinf(), own, buffer.sent.to(own.device())));
  }
}

}  // namespace moshpit
