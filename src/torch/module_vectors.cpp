#include "moshpit/torch/module_vectors.hpp"

#include <algorithm>
#include <cmath>
#include <functional>
#include <map>
#include <string>
#include <utility>

#include "base/assert.hpp"
#include "torch/exact_buffers.hpp"
#include "torch/fixed_tensors.hpp"
#include "torch/module_tensors.hpp"
#include "torch/optimizer_settings.hpp"
#include "torch/optimizer_state.hpp"
#include "torch/tensor_layout.hpp"
#include "torch/tracked_buffers.hpp"

namespace moshpit {
namespace {

using torch::Tensor;

// Whatever others send, it stays an int64.
constexpr float largest_count = 1e15f;

std::size_t flat_size(const ModuleTensor& listed) {
  return listed.values.defined() ? static_cast<std::size_t>(listed.values.numel()) : 0;
}

Tensor place_of(const ModuleTensor& listed, const Tensor& flat) {
  return flat.narrow(0, static_cast<std::int64_t>(listed.at), listed.values.numel())
      .view(listed.values.sizes());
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

// On the CPU the search mostly ends at the first value.
bool is_all_zeros(const Tensor& gradient) {
  if (!gradient.device().is_cpu()) return !gradient.any().item<bool>();
  return std::ranges::all_of(floats_of(gradient), [](float value) { return value == 0; });
}

bool lies_in(const float& value, std::span<const float> part) {
  return std::less_equal{}(part.data(), &value) && std::less{}(&value, part.data() + part.size());
}

}  // namespace

struct ModuleVectors::Contents {
  // A trained parameter and its part of the flat gradients.
  struct Slope {
    Tensor parameter;
    Tensor gradient;
    // Whether backward() has reached it. The hook that sets this may outlive the vectors.
    std::shared_ptr<bool> reached = std::make_shared<bool>(false);
  };

  std::vector<ModuleTensor> tensors;
  std::map<std::size_t, Slope> slopes;  // by index in `tensors`
  TensorSet trained;
  TensorLayout layout;
  std::size_t statistics = 0;  // elements, at the beginning of buffers()
  ExactBuffers exact;
  TrackedBuffers tracked;
  FixedTensors fixed;
  bool has_chosen_layout = false;  // trained() was called
  bool was_fetched = false;        // training has begun

  // int8 would round small values to zero, so there a buffer that changes only gets a warning.
  bool fit_to_codec(Codec codec) {
    tracked.keep_local(codec == Codec::int8);
    TensorLayout in_effect = layout;
    if (codec == Codec::int8) in_effect.tracked.clear();
    fixed = FixedTensors(tensors, in_effect);
    return statistics == 0;
  }

  void forget_reached() {
    for (auto& [index, slope] : slopes) *slope.reached = false;
  }
};

ModuleVectors::ModuleVectors(torch::optim::Optimizer* optimizer, std::shared_ptr<Contents> contents)
    : optimizer_(optimizer), contents_(std::move(contents)) {}

Result<ModuleVectors> ModuleVectors::of(torch::nn::Module& module,
                                        torch::optim::Optimizer* optimizer) {
  return of(module, optimizer, {});
}

Result<ModuleVectors> ModuleVectors::of(torch::nn::Module& module,
                                        torch::optim::Optimizer* optimizer,
                                        const ModuleOptions& options) {
  auto tensors = list_tensors(module, optimizer, options.averaged);
  if (!tensors) return tensors.error();
  ModuleVectors vectors(optimizer, std::make_shared<Contents>());
  vectors.contents_->tensors = *std::move(tensors);
  vectors.allocate();
  if (auto arranged = vectors.arrange(""); !arranged) return arranged.error();
  return vectors;
}

void ModuleVectors::allocate() {
  std::size_t all = 0;
  for (std::size_t index = 0; index < contents_->tensors.size(); ++index) {
    const ModuleTensor& listed = contents_->tensors[index];
    all += flat_size(listed);
    if (listed.role == TensorRole::parameter) {
      parameters_ += flat_size(listed);
      contents_->trained.insert(listed.tensor.unsafeGetTensorImpl());
      Contents::Slope& slope = contents_->slopes[index];
      slope.parameter = listed.tensor;
      slope.parameter.register_hook([reached = slope.reached](const Tensor&) { *reached = true; });
    } else if (listed.role == TensorRole::step_count) {
      ++counts_;
    } else if (listed.role != TensorRole::optimizer_state) {
      buffers_ += flat_size(listed);
    }
  }
  const torch::Device device = contents_->slopes.begin()->second.parameter.device();
  const auto options = torch::TensorOptions().dtype(torch::kFloat32).device(device);
  flat_ = torch::empty({static_cast<std::int64_t>(all)}, options);
  flat_gradients_ = torch::zeros({static_cast<std::int64_t>(parameters_)}, options);
  host_ = host_for(flat_);
  host_gradients_ = host_for(flat_gradients_);
}

// A tensor that has to move first gets memory of its own, because its new place may be in use.
Result<void> ModuleVectors::arrange(const std::string& layout) {
  Contents& contents = *contents_;
  for (const ModuleTensor& listed : contents.tensors) require_same_form(listed);
  auto matched = match_layout(contents.tensors, layout);
  if (!matched) return matched.error();
  contents.layout = *std::move(matched);
  contents.statistics = 0;
  torch::NoGradGuard untracked;
  std::size_t at = 0;
  for (const std::size_t index : contents.layout.order) {
    ModuleTensor& listed = contents.tensors[index];
    if (!listed.values.defined()) continue;
    if (listed.at != at) {
      if (listed.values.is_alias_of(flat_)) listed.values.set_data(listed.values.clone());
      Tensor& gradient = listed.values.mutable_grad();
      if (gradient.defined()) gradient = gradient.clone();
    }
    listed.at = std::exchange(at, at + flat_size(listed));
    if (contents.layout.is_statistic(listed)) contents.statistics += flat_size(listed);
  }
  for (auto& [index, slope] : contents.slopes) {
    // Detached, because an optimizer's zero_grad() refuses what autograd knows as a view.
    slope.gradient = place_of(contents.tensors[index], flat_gradients_).detach();
  }
  take_back();
  gather_gradients();
  contents.exact.arrange(contents.tensors, contents.layout);
  contents.tracked.arrange(contents.tensors, contents.layout, contents.statistics);
  contents.fixed = FixedTensors(contents.tensors, contents.layout);
  return {};
}

TrainedModel ModuleVectors::trained() {
  MOSHPIT_ASSERT(optimizer_ != nullptr);
  if (!std::exchange(contents_->has_chosen_layout, true)) {
    const Result<void> arranged = arrange(own_layout(contents_->tensors));
    MOSHPIT_ASSERT(arranged.ok());
  }
  take_back();
  if (!contents_->was_fetched) {  // weights may have been loaded
    contents_->exact.note_first_statistics();
    contents_->tracked.note_first_values();
  }
  return as_arranged();
}

TrainedModel ModuleVectors::as_arranged() {
  TrainedModel model;
  model.parameters = parameters();
  model.gradients = gradients();
  contents_->tracked.fetch(always_averaged());
  const std::span<float> with_tracked = contents_->tracked.statistics();
  model.statistics = with_tracked.empty() ? always_averaged() : with_tracked;
  model.fit_to_codec = [this](Codec codec) { return contents_->fit_to_codec(codec); };
  model.optimizer_state = optimizer_state();
  model.optimizer_step = [this] { step(); };
  model.divides_by_state = divides_by_state(*optimizer_);
  model.frozen = contents_->fixed.fingerprint();
  model.fetch = [this](std::span<float> part) { fetch(part); };
  model.store = [this](std::span<const float> part) { store(part); };
  model.gradients_are_finite = [this] { return gradients_are_finite(); };
  model.layout = contents_->layout.text;
  model.arranged_as = [this](const std::string& layout) -> Result<TrainedModel> {
    if (auto arranged = arrange(layout); !arranged) return arranged.error();
    return as_arranged();
  };
  if (!model.layout.empty()) model.attachments = contents_->exact.bits();
  model.optimizer_settings = [this] { return describe_settings(*optimizer_); };
  return model;
}

// What lies elsewhere comes here. Each tensor keeps its identity, by which the optimizer knows it,
// and gets other memory.
void ModuleVectors::take_back() {
  torch::NoGradGuard untracked;
  for (ModuleTensor& listed : contents_->tensors) {
    require_same_form(listed);
    if (!listed.values.defined() || listed.values.is_alias_of(flat_)) continue;
    const Tensor place = place_of(listed, flat_);
    place.copy_(listed.values);
    listed.values.set_data(place);
  }
}

std::span<float> ModuleVectors::part(std::size_t first, std::size_t count) {
  return floats_of(host_).subspan(first, count);
}

std::span<float> ModuleVectors::always_averaged() { return buffers().first(contents_->statistics); }

std::span<float> ModuleVectors::gradients() { return floats_of(host_gradients_); }

std::span<float> ModuleVectors::optimizer_state() {
  return floats_of(host_).subspan(parameters_ + buffers_);
}

std::span<float> ModuleVectors::averaged() { return floats_of(host_).subspan(parameters_); }

std::span<float> ModuleVectors::state() { return floats_of(host_); }

// An optimizer takes a parameter without a gradient for one that does not learn, and lets it be.
void ModuleVectors::give_gradients() {
  for (ModuleTensor& listed : contents_->tensors) {
    if (listed.is_frozen()) listed.tensor.mutable_grad() = Tensor();
  }
  for (auto& [index, slope] : contents_->slopes) {
    slope.parameter.mutable_grad() = slope.parameter.requires_grad() ? slope.gradient : Tensor();
  }
}

// backward() puts them elsewhere when somebody, as zero_grad(), has taken the module's away.
void ModuleVectors::gather_gradients() {
  torch::NoGradGuard untracked;
  for (auto& [index, slope] : contents_->slopes) {
    const Tensor& gradient = slope.parameter.grad();
    if (!gradient.defined()) {
      slope.gradient.zero_();
    } else if (gradient.is_sparse()) {
      slope.gradient.zero_().add_(gradient);
    } else if (!gradient.is_alias_of(flat_gradients_)) {
      slope.gradient.copy_(gradient);
    }
  }
  give_gradients();
}

bool ModuleVectors::gradients_are_finite() {
  take_back();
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
  contents_->was_fetched = true;
  if (part.empty()) return;
  if (part.data() == contents_->exact.bits().data()) return contents_->exact.fetch();
  if (part.data() == contents_->tracked.statistics().data()) {
    fetch(always_averaged());
    return contents_->tracked.fetch(always_averaged());
  }
  if (part.data() == gradients().data()) gather_gradients();
  if (part.data() == parameters().data()) contents_->fixed.warn_of_changes();
  if (const auto copies = copies_of(part)) copies->host.copy_(copies->own);
  for (const ModuleTensor& listed : contents_->tensors) {
    if (listed.role != TensorRole::batch_count || !lies_in(state()[listed.at], part)) continue;
    state()[listed.at] = listed.tensor.item<float>();
  }
}

void ModuleVectors::store(std::span<const float> part) {
  if (part.empty()) return;
  if (part.data() == contents_->exact.bits().data()) {
    for (const ModuleTensor& listed : contents_->tensors) require_same_form(listed);
    contents_->fixed.warn_of_changes();
    contents_->fixed.forget();
    contents_->exact.store();
    return contents_->tracked.note_first_values();
  }
  if (part.data() == contents_->tracked.statistics().data()) {
    contents_->tracked.store(always_averaged());
    return store(always_averaged());
  }
  // These are the group's gradients. All peers must step alike, whatever their own batches reached.
  if (part.data() == gradients().data()) contents_->forget_reached();
  contents_->exact.undo_rounding(state(), part);
  if (const auto copies = copies_of(part)) copies->own.copy_(copies->host);
  for (const ModuleTensor& listed : contents_->tensors) {
    if (listed.role != TensorRole::batch_count || !lies_in(state()[listed.at], part)) continue;
    // Never back: a codec may round away what a period has added.
    const float whole = std::round(std::clamp(state()[listed.at], 0.0f, largest_count));
    listed.tensor.clamp_min_(static_cast<std::int64_t>(whole));
  }
}

void ModuleVectors::zero_gradients() {
  flat_gradients_.zero_();
  contents_->forget_reached();
  give_gradients();
}

void ModuleVectors::set_learning_rate(double rate) {
  MOSHPIT_ASSERT(optimizer_ != nullptr);
  for (auto& group : optimizer_->param_groups()) group.options().set_lr(rate);
}

void ModuleVectors::step() {
  MOSHPIT_ASSERT(optimizer_ != nullptr);
  take_back();
  contents_->fixed.watch();
  give_gradients();  // zero_grad() may have taken them away
  for (auto& [index, slope] : contents_->slopes) {
    const bool reached = std::exchange(*slope.reached, false);
    if (!reached && is_all_zeros(slope.gradient)) slope.parameter.mutable_grad() = Tensor();
  }
  step_optimizer();
  give_gradients();
}

// The optimizer counts its steps in integers, and the flat vector ends with them as floats.
void ModuleVectors::step_optimizer() {
  const std::int64_t first = flat_.numel() - static_cast<std::int64_t>(counts_);
  const Tensor own = flat_.narrow(0, first, static_cast<std::int64_t>(counts_));
  const Tensor seen = own.cpu();
  std::map<const void*, float*> counts;
  for (const ModuleTensor& listed : contents_->tensors) {
    if (listed.role != TensorRole::step_count) continue;
    counts[listed.tensor.unsafeGetTensorImpl()] =
        &floats_of(seen)[listed.at - static_cast<std::size_t>(first)];
  }
  const TensorSet& trained = contents_->trained;
  visit_optimizer_steps(*optimizer_, trained, [&](const Tensor& parameter, std::int64_t& steps) {
    steps = std::llround(std::max(*counts.at(parameter.unsafeGetTensorImpl()), 0.0f));
  });
  optimizer_->step();
  visit_optimizer_steps(*optimizer_, trained, [&](const Tensor& parameter, std::int64_t& steps) {
    *counts.at(parameter.unsafeGetTensorImpl()) = static_cast<float>(steps);
  });
  own.copy_(seen);
}

}  // namespace moshpit
