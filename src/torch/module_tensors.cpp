#include "torch/module_tensors.hpp"

#include <algorithm>
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <map>
#include <set>
#include <utility>

#include "torch/optimizer_state.hpp"

namespace moshpit {
namespace {

using torch::Tensor;

Error refusal(std::string message) { return {ErrorCode::invalid_argument, std::move(message)}; }

Result<void> check_dense(const std::string& name, const Tensor& tensor) {
  if (tensor.layout() == torch::kStrided) return {};
  return refusal(
      fmt::format("{} is a sparse tensor, but peers exchange dense ones; register it as "
                  "to_dense(), or keep it in a member that is not registered",
                  name));
}

Result<void> check_float(const std::string& name, const Tensor& tensor,
                         const torch::Device& device) {
  if (tensor.is_complex()) {
    return refusal(
        fmt::format("{} is complex, but peers average float32; register torch::view_as_real() of "
                    "it, and call torch::view_as_complex() in forward()",
                    name));
  }
  if (tensor.scalar_type() != torch::kFloat32) {
    return refusal(
        fmt::format("{} has dtype {}, but peers average float32; convert the module with "
                    "to(torch::kFloat32)",
                    name, c10::toString(tensor.scalar_type())));
  }
  if (tensor.device() != device) {
    return refusal(
        fmt::format("{} is on {}, but other parameters are on {}; a peer trains on one "
                    "device: move the module there with to()",
                    name, tensor.device().str(), device.str()));
  }
  return {};
}

bool has_finite_values(const Tensor& tensor) { return tensor.isfinite().all().item<bool>(); }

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

// Builds the list. It is used once.
class TensorLister {
 public:
  TensorLister(torch::nn::Module& module, const std::vector<std::string>& averaged)
      : module_(module), averaged_(averaged), unmatched_(averaged.begin(), averaged.end()) {
    for (const auto& items : {module.named_parameters(), module.named_buffers()}) {
      for (const auto& item : items) names_[item.value().unsafeGetTensorImpl()].insert(item.key());
    }
  }

  Result<std::vector<ModuleTensor>> list(torch::optim::Optimizer* optimizer) {
    if (auto added = add_parameters(); !added) return added.error();
    if (optimizer != nullptr && !has_only_known_parameters(*optimizer)) {
      return refusal(
          "the optimizer has parameters that do not belong to this module; give it "
          "module.parameters()");
    }
    if (auto added = add_buffers(); !added) return added.error();
    if (!unmatched_.empty()) {
      return refusal(
          fmt::format("ModuleOptions::averaged has '{}', but no floating-point buffer or frozen "
                      "parameter has that name or lies in such a submodule; use the names of "
                      "named_buffers() and named_parameters()",
                      *unmatched_.begin()));
    }
    if (optimizer != nullptr) {
      if (auto added = add_state(*optimizer); !added) return added.error();
    }
    return std::move(listed_);
  }

 private:
  // Of a tied tensor the first name in the alphabet, which no order of registration changes.
  const std::string& name_of(const Tensor& tensor) const {
    return *names_.at(tensor.unsafeGetTensorImpl()).begin();
  }

  bool is_new(const Tensor& tensor) { return seen_.insert(tensor.unsafeGetTensorImpl()).second; }

  void add(TensorRole role, std::string name, const Tensor& tensor, Tensor values) {
    listed_.push_back({role, std::move(name), tensor, std::move(values), tensor.sizes().vec(),
                       tensor.scalar_type()});
  }

  bool is_named_as_averaged(const Tensor& tensor) {
    if (!tensor.is_floating_point() && !tensor.is_complex()) return false;
    bool named = false;
    for (const std::string& name : names_.at(tensor.unsafeGetTensorImpl())) {
      for (const std::string& wanted : averaged_) {
        if (name != wanted && !name.starts_with(wanted + '.')) continue;
        unmatched_.erase(wanted);
        named = true;
      }
    }
    return named;
  }

  Result<void> add_averaged(TensorRole role, const Tensor& tensor) {
    const std::string& name = name_of(tensor);
    if (auto checked = check_float(name, tensor, device_); !checked) return checked;
    if (!has_finite_values(tensor)) {
      return refusal(
          fmt::format("{} has NaN or infinite values, which cannot be averaged; remove it from "
                      "ModuleOptions::averaged",
                      name));
    }
    add(role, name, tensor, tensor);
    return {};
  }

  Result<void> add_trained(const Tensor& tensor) {
    const std::string& name = name_of(tensor);
    if (auto checked = check_float(name, tensor, device_); !checked) return checked;
    const auto shares_memory = [&](const ModuleTensor& other) {
      return other.role == TensorRole::parameter && tensor.is_alias_of(other.tensor) &&
             tensor.storage_offset() == other.tensor.storage_offset();
    };
    if (std::ranges::any_of(listed_, shares_memory)) {
      return refusal(fmt::format(
          "{} shares its storage with another parameter, and training would untie them; "
          "use one tensor in both places, as torch::linear(x, embedding->weight) does",
          name));
    }
    trained_.insert(tensor.unsafeGetTensorImpl());
    add(TensorRole::parameter, name, tensor, tensor);
    return {};
  }

  Result<void> add_parameter(const Tensor& tensor) {
    if (auto checked = check_dense(name_of(tensor), tensor); !checked) return checked;
    if (tensor.requires_grad()) return add_trained(tensor);
    if (is_named_as_averaged(tensor)) return add_averaged(TensorRole::averaged_frozen, tensor);
    add(TensorRole::frozen, name_of(tensor), tensor, {});
    return {};
  }

  Result<void> add_parameters() {
    const std::vector<Tensor> parameters = module_.parameters();
    const auto first = std::ranges::find_if(
        parameters, [](const Tensor& parameter) { return parameter.requires_grad(); });
    if (first == parameters.end()) {
      return refusal(
          "the module has no parameters that require gradients; there is nothing to train");
    }
    device_ = first->device();
    for (const Tensor& parameter : parameters) {
      if (!is_new(parameter)) continue;
      if (auto added = add_parameter(parameter); !added) return added;
    }
    return {};
  }

  bool has_only_known_parameters(torch::optim::Optimizer& optimizer) const {
    for (const auto& group : optimizer.param_groups()) {
      for (const Tensor& parameter : group.params()) {
        if (!seen_.contains(parameter.unsafeGetTensorImpl())) return false;
      }
    }
    return true;
  }

  Result<void> add_buffer(const Tensor& tensor) {
    const std::string& name = name_of(tensor);
    if (auto checked = check_dense(name, tensor); !checked) return checked;
    if (is_named_as_averaged(tensor)) return add_averaged(TensorRole::averaged_buffer, tensor);
    const bool has_mean = tensor.is_floating_point() && has_finite_values(tensor);
    const bool is_running = name.substr(name.rfind('.') + 1).starts_with("running_");
    if (has_mean && is_running) return add_averaged(TensorRole::running_statistic, tensor);
    // ModuleVectors::buffers() holds it too, for plans without a layout.
    const bool is_flat = has_mean && check_float(name, tensor, device_).ok();
    add(TensorRole::buffer, name, tensor, is_flat ? tensor : Tensor());
    return {};
  }

  Result<void> add_buffers() {
    using torch::nn::BatchNorm1d, torch::nn::BatchNorm2d, torch::nn::BatchNorm3d;
    const auto counts = counters_of<BatchNorm1d, BatchNorm2d, BatchNorm3d>(module_);
    for (const Tensor& count : counts) seen_.insert(count.unsafeGetTensorImpl());
    for (const Tensor& buffer : module_.buffers()) {
      if (!is_new(buffer)) continue;
      if (auto added = add_buffer(buffer); !added) return added;
    }
    // The layout of release 0.1.0 has the count of a layer as often as the layer is registered.
    std::map<const void*, std::string> marks;
    for (const Tensor& count : counts) {
      std::string& mark = marks[count.unsafeGetTensorImpl()];
      add(TensorRole::batch_count, name_of(count) + mark, count,
          count.to(device_, torch::kFloat32));
      mark += '\'';
    }
    return {};
  }

  Result<void> add_state(torch::optim::Optimizer& optimizer) {
    const auto state = optimizer_tensors(optimizer, trained_);
    if (!state) return state.error();
    for (const OptimizerTensor& one : *state) {
      add(TensorRole::optimizer_state, name_of(one.parameter) + '.' + one.name, one.tensor,
          one.tensor);
    }
    visit_optimizer_steps(optimizer, trained_, [&](const Tensor& parameter, std::int64_t& steps) {
      add(TensorRole::step_count, name_of(parameter) + ".step", parameter,
          torch::full({}, static_cast<double>(steps), parameter.options()));
    });
    return {};
  }

  torch::nn::Module& module_;
  const std::vector<std::string>& averaged_;
  std::set<std::string> unmatched_;                     // of averaged_
  std::map<const void*, std::set<std::string>> names_;  // by the identity of the tensor
  torch::Device device_ = torch::kCPU;
  TensorSet seen_;
  TensorSet trained_;
  std::vector<ModuleTensor> listed_;
};

}  // namespace

Result<std::vector<ModuleTensor>> list_tensors(torch::nn::Module& module,
                                               torch::optim::Optimizer* optimizer,
                                               const std::vector<std::string>& averaged) {
  return TensorLister(module, averaged).list(optimizer);
}

void require_same_form(const ModuleTensor& listed) {
  if (listed.role == TensorRole::frozen) return;
  const Tensor& tensor = listed.tensor;
  TORCH_CHECK(tensor.sizes().equals(listed.shape),
              fmt::format("moshpit: {} changed its shape from [{}] to [{}], but peers exchange "
                          "tensors of fixed shapes; register it with its final shape, or keep it "
                          "in a member that is not registered",
                          listed.name, fmt::join(listed.shape, ", "),
                          fmt::join(tensor.sizes().vec(), ", ")));
  TORCH_CHECK(
      tensor.scalar_type() == listed.dtype,
      fmt::format("moshpit: {} changed its dtype from {} to {}; do not cast the module "
                  "after ModuleVectors::of(), and keep its parameters in float32",
                  listed.name, c10::toString(listed.dtype), c10::toString(tensor.scalar_type())));
}

}  // namespace moshpit
