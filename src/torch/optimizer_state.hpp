// What the optimizers keep from step to step, as a list of tensors and of step counts. Each of
// LibTorch's optimizers keeps it in a type of its own; this is the one place that knows them.
#pragma once

#include <cstdint>
#include <fmt/format.h>
#include <functional>
#include <memory>
#include <set>
#include <string>
#include <torch/torch.h>
#include <type_traits>
#include <vector>

#include "moshpit/result.hpp"

namespace moshpit {

// Tensors by identity: module and optimizer may list one several times, and in other orders.
using TensorSet = std::set<const void*>;

struct OptimizerTensor {
  torch::Tensor parameter;
  const char* name;  // as in PyTorch, such as "exp_avg"
  torch::Tensor tensor;
};

using StepVisitor = std::function<void(const torch::Tensor& parameter, std::int64_t& steps)>;

// The tensors of the state of each of these parameters, which are created, as zeros, where the
// first step would do so. Errors: invalid_argument for an optimizer that is not SGD, Adam, AdamW or
// Lamb.
Result<std::vector<OptimizerTensor>> optimizer_tensors(torch::optim::Optimizer& optimizer,
                                                       const TensorSet& parameters);

// Whether a step divides by some of these tensors. Only SGD does not.
bool divides_by_state(const torch::optim::Optimizer& optimizer);

// Calls visit for the number of steps that each of these has seen; SGD counts none.
// Requires: optimizer_tensors() succeeded.
void visit_optimizer_steps(torch::optim::Optimizer& optimizer, const TensorSet& parameters,
                           const StepVisitor& visit);

// A parameter's state, created if there is none. LibTorch 1.13 finds it by the address of the
// parameter's tensor as text, later versions by the address itself.
// The optimizer's type is a parameter, so that only the branch for this version is compiled.
template <class State, class Optimizer>
State& optimizer_state(Optimizer& optimizer, const torch::Tensor& parameter) {
  using Key = typename std::decay_t<decltype(optimizer.state())>::key_type;
  Key key;
  if constexpr (std::is_same_v<Key, std::string>) {
    key = fmt::format("{}", fmt::ptr(parameter.unsafeGetTensorImpl()));
  } else {
    key = parameter.unsafeGetTensorImpl();
  }
  auto& slot = optimizer.state()[key];
  if (!slot) slot = std::make_unique<State>();
  return static_cast<State&>(*slot);
}

}  // namespace moshpit
