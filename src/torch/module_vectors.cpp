#include "moshpit/torch/module_vectors.hpp"

#include <algorithm>
#include <cmath>
#include <cstring>
#include <fmt/format.h>
#include <functional>
#include <string>
#include <utility>

#include "base/assert.hpp"
#include "base/hash.hpp"
#include "torch/optimizer_state.hpp"

namespace moshpit {
namespace {

using torch::Tensor;

// Whatever others send, it stays an int64.
constexpr float largest_count = 1e15f;

std::size_t elements(const std::vector<Tensor>& tensors) {
  std::size_t sum = 0;
  for (const Tensor& tensor : tensors) sum += static_cast<std::size_t>(tensor.numel());
  return sum;
}

Result<void> check_float(const std::string& name, const Tensor& tensor,
                         const torch::Device& device) {
  if (tensor.scalar_type() != torch::kFloat32) {
    return Error(ErrorCode::invalid_argument,
                 fmt::format("{} has dtype {}, but peers average float32; convert the module with "
                             "to(torch::kFloat32)",
                             name, c10::toString(tensor.scalar_type())));
  }
  if (tensor.device() != device) {
    return Error(ErrorCode::invalid_argument,
                 fmt::format("{} is on {}, but other parameters are on {}; a peer trains on one "
                             "device: move the module there with to()",
                             name, tensor.device().str(), device.str()));
  }
  return {};
}

// `earlier` are the module's parameters before this one.
Result<void> check_parameter(const std::string& name, const Tensor& tensor,
                             const std::vector<Tensor>& earlier) {
  const Tensor& first = earlier.empty() ? tensor : earlier.front();
  if (auto checked = check_float(name, tensor, first.device()); !checked) return checked;
  const auto shares_memory = [&](const Tensor& other) {
    return tensor.is_alias_of(other) && tensor.storage_offset() == other.storage_offset();
  };
  if (std::ranges::none_of(earlier, shares_memory)) return {};
  return Error(
      ErrorCode::invalid_argument,
      fmt::format("{} shares its storage with another parameter, and training would untie them; "
                  "use one tensor in both places, as torch::linear(x, embedding->weight) does",
                  name));
}

// The memory behind the spans. Copies from a GPU are faster into pinned memory.
Tensor host_for(const Tensor& flat) {
  if (flat.device().is_cpu()) return flat;
  return torch::empty(flat.sizes(),
                      torch::TensorOptions().dtype(torch::kFloat32).pinned_memory(true));
}

std::span<float> floats_of(const Tensor& tensor) {
  return {tensor.data_ptr<float>(), static_cast<std::size_t>(tensor.numel())};
}

// Of a buffer: nothing that data move.
bool is_constant(const Tensor& buffer) {
  return !buffer.is_floating_point() || !buffer.isfinite().all().item<bool>();
}

// A batch normalisation without a momentum weighs a batch by how many it has seen: a late peer that
// counted from zero would replace the statistics of the run by those of its first batch.
template <class... Normalisations>
std::vector<Tensor> counters_of(torch::nn::Module& module) {
  std::vector<Tensor> counters;
  const auto add = [&](const auto* one) {
    if (!one || one->options.momentum() || !one->options.track_running_stats()) return;
    counters.push_back(one->num_batches_tracked);
  };
  auto parts = module.modules(false);
  (add(module.as<Normalisations>()), ...);
  for (const auto& part : parts) (add(part->as<Normalisations>()), ...);
  return counters;
}

bool lies_in(const float& value, std::span<const float> part) {
  return std::less_equal{}(part.data(), &value) && std::less{}(&value, part.data() + part.size());
}

// A tensor registered twice (shared weights) counts once.
bool is_new(TensorSet& seen, const Tensor& tensor) {
  return seen.insert(tensor.unsafeGetTensorImpl()).second;
}

// A number that other weights would hardly have, of a thousand values of each tensor; 0 of none.
// As bf16, because some peers may hold fp32 in fewer bits.
std::uint64_t fingerprint(const std::vector<Tensor>& tensors) {
  constexpr std::int64_t looked_at = 1000;
  if (tensors.empty()) return 0;
  Bytes all;
  for (const Tensor& tensor : tensors) {
    const Tensor flat = tensor.detach().flatten();
    const std::int64_t stride = std::max<std::int64_t>(1, flat.numel() / looked_at);
    const Tensor some = flat.slice(0, 0, flat.numel(), stride).cpu().to(torch::kFloat32);
    const Tensor halves = some.to(torch::kBFloat16).contiguous();
    const auto* const begin = static_cast<const std::byte*>(halves.data_ptr());
    all.insert(all.end(), begin, begin + halves.nbytes());
  }
  const Digest digest = sha256(all);
  std::uint64_t number = 0;
  std::memcpy(&number, digest.data(), sizeof(number));
  return number;
}

}  // namespace

ModuleVectors::ModuleVectors(torch::nn::Module& module, torch::optim::Optimizer* optimizer)
    : module_(&module), optimizer_(optimizer) {}

Result<ModuleVectors> ModuleVectors::of(torch::nn::Module& module,
                                        torch::optim::Optimizer* optimizer) {
  ModuleVectors vectors(module, optimizer);
  if (auto collected = vectors.collect(); !collected) return collected.error();
  vectors.flatten();
  return vectors;
}

Result<void> ModuleVectors::collect() {
  TensorSet seen;
  for (const auto& item : module_->named_parameters()) {
    if (!is_new(seen, item.value())) continue;
    if (!item.value().requires_grad()) {
      frozen_.push_back(item.value());
      continue;
    }
    trained_.insert(item.value().unsafeGetTensorImpl());
    if (auto checked = check_parameter(item.key(), item.value(), tensors_); !checked) {
      return checked;
    }
    tensors_.push_back(item.value());
  }
  if (tensors_.empty()) {
    return Error(ErrorCode::invalid_argument,
                 "the module has no parameters that require gradients; there is nothing to train");
  }
  parameter_tensors_ = tensors_.size();
  parameters_ = elements(tensors_);
  if (optimizer_) {
    for (const auto& group : optimizer_->param_groups()) {
      for (const Tensor& parameter : group.params()) {
        if (!is_new(seen, parameter)) continue;
        return Error(ErrorCode::invalid_argument,
                     "the optimizer has parameters that do not belong to this module; give it "
                     "module.parameters()");
      }
    }
  }
  for (const auto& item : module_->named_buffers()) {
    if (!is_new(seen, item.value()) || is_constant(item.value())) continue;
    if (auto checked = check_float(item.key(), item.value(), tensors_.front().device()); !checked) {
      return checked;
    }
    tensors_.push_back(item.value());
  }
  using torch::nn::BatchNorm1d, torch::nn::BatchNorm2d, torch::nn::BatchNorm3d;
  for (const Tensor& count : counters_of<BatchNorm1d, BatchNorm2d, BatchNorm3d>(*module_)) {
    counters_.push_back({count, elements(tensors_)});
    tensors_.push_back(count.to(tensors_.front().device(), torch::kFloat32));
  }
  buffers_ = elements(tensors_) - parameters_;
  if (!optimizer_) return {};
  auto state = optimizer_tensors(*optimizer_, trained_);
  if (!state) return state.error();
  tensors_.insert(tensors_.end(), state->begin(), state->end());
  visit_optimizer_steps(*optimizer_, trained_, [this](std::int64_t&) { ++counts_; });
  return {};
}

TrainedModel ModuleVectors::trained() {
  MOSHPIT_ASSERT(optimizer_ != nullptr);
  take_back();
  TrainedModel model;
  model.parameters = parameters();
  model.gradients = gradients();
  model.statistics = buffers();
  model.optimizer_state = optimizer_state();
  model.optimizer_step = [this] { step(); };
  model.divides_by_state = divides_by_state(*optimizer_);
  model.frozen = fingerprint(frozen_);
  model.fetch = [this](std::span<float> part) { fetch(part); };
  model.store = [this](std::span<const float> part) { store(part); };
  model.gradients_are_finite = [this] { return gradients_are_finite(); };
  return model;
}

void ModuleVectors::flatten() {
  const auto options =
      torch::TensorOptions().dtype(torch::kFloat32).device(tensors_.front().device());
  flat_ = torch::empty({static_cast<std::int64_t>(elements(tensors_) + counts_)}, options);
  flat_gradients_ = torch::zeros({static_cast<std::int64_t>(parameters_)}, options);
  host_ = host_for(flat_);
  host_gradients_ = host_for(flat_gradients_);
  std::int64_t at = 0;
  for (std::size_t i = 0; i < parameter_tensors_; ++i) {
    const Tensor& tensor = tensors_[i];
    // Detached, because an optimizer's zero_grad() refuses what autograd knows as a view.
    const Tensor slope = flat_gradients_.narrow(0, at, tensor.numel()).view(tensor.sizes());
    slopes_.push_back(slope.detach());
    at += tensor.numel();
  }
  take_back();
  gather_gradients();
  count_steps();
}

// What lies elsewhere comes here. Each tensor keeps its identity, by which the optimizer knows it,
// and gets other memory.
void ModuleVectors::take_back() {
  torch::NoGradGuard untracked;
  std::int64_t at = 0;
  for (Tensor& tensor : tensors_) {
    const Tensor place = flat_.narrow(0, at, tensor.numel());
    if (!tensor.is_alias_of(flat_)) {
      const Tensor view = place.view(tensor.sizes());
      view.copy_(tensor);
      tensor.set_data(view);
    }
    at += tensor.numel();
  }
}

std::span<float> ModuleVectors::part(std::size_t first, std::size_t count) {
  return floats_of(host_).subspan(first, count);
}

std::span<float> ModuleVectors::gradients() { return floats_of(host_gradients_); }

std::span<float> ModuleVectors::optimizer_state() {
  return floats_of(host_).subspan(parameters_ + buffers_);
}

std::span<float> ModuleVectors::averaged() { return floats_of(host_).subspan(parameters_); }

std::span<float> ModuleVectors::state() { return floats_of(host_); }

Tensor ModuleVectors::steps_seen() {
  const auto size = static_cast<std::int64_t>(counts_);
  return flat_.narrow(0, flat_.numel() - size, size);
}

void ModuleVectors::count_steps() {
  if (counts_ == 0) return;
  const Tensor seen = steps_seen();
  const Tensor counted = seen.cpu();
  std::size_t at = 0;
  visit_optimizer_steps(*optimizer_, trained_, [&](const std::int64_t& steps) {
    floats_of(counted)[at++] = static_cast<float>(steps);
  });
  seen.copy_(counted);
}

// An optimizer takes a parameter without a gradient for one that does not learn, and lets it be.
void ModuleVectors::give_gradients() {
  for (Tensor& tensor : frozen_) tensor.mutable_grad() = Tensor();
  for (std::size_t i = 0; i < parameter_tensors_; ++i) {
    tensors_[i].mutable_grad() = tensors_[i].requires_grad() ? slopes_[i] : Tensor();
  }
}

// backward() puts them elsewhere when somebody, as zero_grad(), has taken the module's away.
void ModuleVectors::gather_gradients() {
  torch::NoGradGuard untracked;
  for (std::size_t i = 0; i < parameter_tensors_; ++i) {
    const Tensor& gradient = tensors_[i].grad();
    if (!gradient.defined()) {
      slopes_[i].zero_();
    } else if (!gradient.is_alias_of(flat_gradients_)) {
      slopes_[i].copy_(gradient);
    }
  }
  give_gradients();
}

bool ModuleVectors::gradients_are_finite() {
  gather_gradients();
  const auto [least, most] = flat_gradients_.aminmax();  // either is NaN if one of them is
  return std::isfinite(least.item<float>()) && std::isfinite(most.item<float>());
}

// Nothing where both are the same memory.
std::optional<ModuleVectors::Copies> ModuleVectors::copies_of(std::span<const float> part) {
  if (part.empty() || host_.is_same(flat_)) return std::nullopt;
  const bool is_gradients = part.data() == gradients().data();
  const Tensor& host = is_gradients ? host_gradients_ : host_;
  const Tensor& own = is_gradients ? flat_gradients_ : flat_;
  const std::int64_t first = part.data() - host.data_ptr<float>();
  const auto size = static_cast<std::int64_t>(part.size());
  return Copies{host.narrow(0, first, size), own.narrow(0, first, size)};
}

void ModuleVectors::fetch(std::span<float> part) {
  take_back();
  if (part.data() == gradients().data()) gather_gradients();
  if (const auto copies = copies_of(part)) copies->host.copy_(copies->own);
  for (const Counter& counter : counters_) {
    if (lies_in(state()[counter.at], part)) state()[counter.at] = counter.count.item<float>();
  }
}

void ModuleVectors::store(std::span<const float> part) {
  if (const auto copies = copies_of(part)) copies->own.copy_(copies->host);
  for (Counter& counter : counters_) {
    const float& mean = state()[counter.at];
    if (!lies_in(mean, part)) continue;
    // Never back: a codec may round away what a period has added.
    const float whole = std::round(std::clamp(mean, 0.0f, largest_count));
    counter.count.clamp_min_(static_cast<std::int64_t>(whole));
  }
}

void ModuleVectors::zero_gradients() {
  flat_gradients_.zero_();
  give_gradients();
}

void ModuleVectors::set_learning_rate(double rate) {
  MOSHPIT_ASSERT(optimizer_ != nullptr);
  for (auto& group : optimizer_->param_groups()) group.options().set_lr(rate);
}

void ModuleVectors::step() {
  MOSHPIT_ASSERT(optimizer_ != nullptr);
  take_back();
  give_gradients();  // zero_grad() may have taken them away
  const Tensor seen = steps_seen().cpu();
  std::size_t at = 0;
  visit_optimizer_steps(*optimizer_, trained_, [&](std::int64_t& steps) {
    steps = std::llround(std::max(floats_of(seen)[at++], 0.0f));
  });
  optimizer_->step();
  count_steps();
}

}  // namespace moshpit
