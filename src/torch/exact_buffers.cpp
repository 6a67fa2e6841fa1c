#include "torch/exact_buffers.hpp"

#include <algorithm>
#include <cmath>
#include <cstring>
#include <functional>

namespace moshpit {
namespace {

// A weighted mean of equal floats is off by a few units in the last place.
constexpr float fp32_rounding = 0x1p-18F;
// A value is rounded to bf16 on its way to the mean and back, each time with an error-feedback
// residual: two units in the last place.
constexpr float bf16_rounding = 0x1p-6F;
constexpr float fp16_underflow = 0x1p-23F;  // two of the smallest steps of fp16

bool is_rounding_of(float value, float exact) {
  const float error = std::abs(value - exact);
  if (error <= fp32_rounding * std::abs(exact)) return true;
  const bool has_16_bits = static_cast<float>(c10::BFloat16(value)) == value ||
                           static_cast<float>(c10::Half(value)) == value;
  return has_16_bits && error <= bf16_rounding * std::abs(exact) + fp16_underflow;
}

torch::Tensor in_main_memory(const torch::Tensor& tensor) {
  return tensor.detach().cpu().resolve_conj().contiguous();
}

}  // namespace

void ExactBuffers::arrange(const std::vector<ModuleTensor>& tensors, const TensorLayout& layout) {
  buffers_.clear();
  statistics_.clear();
  std::size_t size = 0;
  for (const std::size_t index : layout.order) {
    const ModuleTensor& listed = tensors[index];
    const bool is_buffer = listed.role == TensorRole::buffer;
    if (!is_buffer && listed.role != TensorRole::running_statistic) continue;
    if (listed.tensor.numel() == 0) continue;
    (is_buffer ? buffers_ : statistics_).push_back({listed, size});
    size += (listed.tensor.nbytes() + sizeof(float) - 1) / sizeof(float);
  }
  bits_.assign(size, 0);
  note_first_statistics();
}

void ExactBuffers::copy_out(const Place& place) {
  const torch::Tensor own = in_main_memory(place.listed.tensor);
  std::memcpy(&bits_[place.first], own.data_ptr(), own.nbytes());
}

void ExactBuffers::note_first_statistics() {
  for (const Place& place : statistics_) copy_out(place);
}

void ExactBuffers::fetch() {
  for (const Place& place : buffers_) copy_out(place);
}

void ExactBuffers::store() {
  const torch::NoGradGuard untracked;
  for (Place& place : buffers_) {
    torch::Tensor& tensor = place.listed.tensor;
    const torch::Tensor own = in_main_memory(tensor);
    const void* const bytes = &bits_[place.first];
    if (std::memcmp(own.data_ptr(), bytes, own.nbytes()) == 0) continue;
    const torch::Tensor given = torch::empty(own.sizes(), own.options());
    std::memcpy(given.data_ptr(), bytes, given.nbytes());
    if (tensor.is_contiguous()) {
      tensor.copy_(given);
    } else {
      tensor.set_data(given.to(tensor.device()));  // the elements of an expand() share memory
    }
  }
}

void ExactBuffers::undo_rounding(std::span<float> flat, std::span<const float> part) const {
  for (const Place& place : statistics_) {
    const auto size = static_cast<std::size_t>(place.listed.tensor.numel());
    const std::span<float> values = flat.subspan(place.listed.at, size);
    const bool is_in_part = std::less_equal<const float*>()(part.data(), values.data()) &&
                            std::less_equal<const float*>()(&values.back(), &part.back());
    const auto first = std::span(bits_).subspan(place.first, size);
    if (is_in_part && std::ranges::equal(values, first, is_rounding_of)) {
      std::ranges::copy(first, values.begin());
    }
  }
}

}  // namespace moshpit
