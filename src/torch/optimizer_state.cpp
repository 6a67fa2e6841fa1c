#include "torch/optimizer_state.hpp"

#include "moshpit/torch/lamb.hpp"

namespace moshpit {
namespace {

using torch::Tensor;

// Each once, though module.parameters() has those of a layer as often as it is registered.
template <class Visit>
void for_each_parameter(torch::optim::Optimizer& optimizer, TensorSet parameters, Visit visit) {
  for (auto& group : optimizer.param_groups()) {
    for (const Tensor& parameter : group.params()) {
      if (parameters.erase(parameter.unsafeGetTensorImpl()) > 0) visit(group, parameter);
    }
  }
}

Tensor ensured(Tensor& tensor, const Tensor& parameter) {
  if (!tensor.defined()) tensor = torch::zeros_like(parameter, torch::MemoryFormat::Contiguous);
  return tensor;
}

template <class State>
std::vector<OptimizerTensor> moments(torch::optim::Optimizer& optimizer,
                                     const TensorSet& parameters) {
  std::vector<OptimizerTensor> tensors;
  for_each_parameter(optimizer, parameters, [&](auto&, const Tensor& parameter) {
    auto& state = optimizer_state<State>(optimizer, parameter);
    tensors.push_back({parameter, "exp_avg", ensured(state.exp_avg(), parameter)});
    tensors.push_back({parameter, "exp_avg_sq", ensured(state.exp_avg_sq(), parameter)});
  });
  return tensors;
}

// Adam and AdamW may keep the largest second moment (AMSGrad).
template <class State, class Options>
std::vector<OptimizerTensor> adam_moments(torch::optim::Optimizer& optimizer,
                                          const TensorSet& parameters) {
  std::vector<OptimizerTensor> tensors = moments<State>(optimizer, parameters);
  for_each_parameter(optimizer, parameters, [&](auto& group, const Tensor& parameter) {
    if (!static_cast<const Options&>(group.options()).amsgrad()) return;
    auto& state = optimizer_state<State>(optimizer, parameter);
    tensors.push_back({parameter, "max_exp_avg_sq", ensured(state.max_exp_avg_sq(), parameter)});
  });
  return tensors;
}

// The first step would set the momentum to the gradient; from zero the same comes out, as long as
// the momentum is not damped.
std::vector<OptimizerTensor> momenta(torch::optim::Optimizer& optimizer,
                                     const TensorSet& parameters) {
  std::vector<OptimizerTensor> tensors;
  for_each_parameter(optimizer, parameters, [&](auto& group, const Tensor& parameter) {
    if (static_cast<const torch::optim::SGDOptions&>(group.options()).momentum() == 0) return;
    auto& state = optimizer_state<torch::optim::SGDParamState>(optimizer, parameter);
    tensors.push_back({parameter, "momentum_buffer", ensured(state.momentum_buffer(), parameter)});
  });
  return tensors;
}

template <class State>
void visit_steps(torch::optim::Optimizer& optimizer, const TensorSet& parameters,
                 const StepVisitor& visit) {
  for_each_parameter(optimizer, parameters, [&](auto&, const Tensor& parameter) {
    auto& state = optimizer_state<State>(optimizer, parameter);
    std::int64_t steps = state.step();
    visit(parameter, steps);
    state.step(steps);
  });
}

}  // namespace

Result<std::vector<OptimizerTensor>> optimizer_tensors(torch::optim::Optimizer& optimizer,
                                                       const TensorSet& parameters) {
  using namespace torch::optim;
  if (dynamic_cast<SGD*>(&optimizer)) return momenta(optimizer, parameters);
  if (dynamic_cast<Adam*>(&optimizer))
    return adam_moments<AdamParamState, AdamOptions>(optimizer, parameters);
  if (dynamic_cast<AdamW*>(&optimizer)) {
    return adam_moments<AdamWParamState, AdamWOptions>(optimizer, parameters);
  }
  if (dynamic_cast<Lamb*>(&optimizer)) return moments<LambParamState>(optimizer, parameters);
  return Error(
      ErrorCode::invalid_argument,
      "the state of this optimizer cannot be shared with other peers; use SGD, Adam, AdamW "
      "or Lamb");
}

bool divides_by_state(const torch::optim::Optimizer& optimizer) {
  return dynamic_cast<const torch::optim::SGD*>(&optimizer) == nullptr;
}

void visit_optimizer_steps(torch::optim::Optimizer& optimizer, const TensorSet& parameters,
                           const StepVisitor& visit) {
  using namespace torch::optim;
  if (dynamic_cast<Adam*>(&optimizer)) visit_steps<AdamParamState>(optimizer, parameters, visit);
  if (dynamic_cast<AdamW*>(&optimizer)) visit_steps<AdamWParamState>(optimizer, parameters, visit);
  if (dynamic_cast<Lamb*>(&optimizer)) visit_steps<LambParamState>(optimizer, parameters, visit);
}

}  // namespace moshpit
