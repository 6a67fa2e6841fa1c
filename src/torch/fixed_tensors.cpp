#include "torch/fixed_tensors.hpp"

#include <algorithm>
#include <cstring>
#include <fmt/format.h>
#include <string>

#include "base/hash.hpp"

namespace moshpit {
namespace {

// Checkpoints hold a fingerprint of these values, so the choice is fixed.
torch::Tensor sample_of(const torch::Tensor& tensor) {
  constexpr std::int64_t looked_at = 1000;
  const torch::Tensor flat = tensor.detach().flatten();
  const std::int64_t stride = std::max<std::int64_t>(1, flat.numel() / looked_at);
  return flat.slice(0, 0, flat.numel(), stride).cpu();
}

Bytes bytes_in(const torch::Tensor& sample) {
  const torch::Tensor dense = sample.contiguous();
  const auto* const begin = static_cast<const std::byte*>(dense.data_ptr());
  return {begin, begin + dense.nbytes()};
}

void warn_of(const std::vector<std::string>& names, const char* kind, const char* consequence) {
  if (names.empty()) return;
  const std::string more = names.size() > 1 ? fmt::format(" (and {} more)", names.size() - 1) : "";
  TORCH_WARN(
      fmt::format("moshpit: the {} {}{} changes during training, but {}. To average and save it, "
                  "keep it in float32 and name it or its submodule in ModuleOptions::averaged "
                  "when a run starts.",
                  kind, names.front(), more, consequence));
}

}  // namespace

FixedTensors::FixedTensors(const std::vector<ModuleTensor>& tensors, const TensorLayout& layout) {
  for (const std::size_t index : layout.order) {
    const ModuleTensor& listed = tensors[index];
    // Integer buffers are counters and indices, which have no mean.
    const bool is_constant = listed.role == TensorRole::buffer && !layout.is_statistic(listed) &&
                             !layout.is_tracked(listed) && !c10::isIntegralType(listed.dtype, true);
    if (layout.is_compared(listed)) frozen_.push_back(listed.tensor);
    if (layout.is_compared(listed) || is_constant) watched_.push_back({listed, {}});
  }
}

// As bf16, because some peers may hold fp32 in fewer bits.
std::uint64_t FixedTensors::fingerprint() const {
  if (frozen_.empty()) return 0;
  Bytes all;
  for (const torch::Tensor& tensor : frozen_) {
    const Bytes some = bytes_in(sample_of(tensor).to(torch::kFloat32).to(torch::kBFloat16));
    all.insert(all.end(), some.begin(), some.end());
  }
  const Digest digest = sha256(all);
  std::uint64_t number = 0;
  std::memcpy(&number, digest.data(), sizeof(number));
  return number;
}

void FixedTensors::watch() {
  if (is_watching_) return;
  for (Watched& one : watched_) one.sample = bytes_in(sample_of(one.listed.tensor));
  is_watching_ = true;
}

void FixedTensors::warn_of_changes() {
  if (!is_watching_) return;
  std::vector<std::string> parameters;
  std::vector<std::string> buffers;
  std::erase_if(watched_, [&](const Watched& one) {
    if (bytes_in(sample_of(one.listed.tensor)) == one.sample) return false;
    (one.listed.is_frozen() ? parameters : buffers).push_back(one.listed.name);
    return true;
  });
  warn_of(parameters, "frozen parameter", "checkpoints and late peers do not get it");
  warn_of(buffers, "buffer", "it is not averaged, so it differs between peers");
}

}  // namespace moshpit
