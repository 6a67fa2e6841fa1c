#include "torch/optimizer_settings.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <set>

#include "base/bytes.hpp"
#include "base/hash.hpp"
#include "moshpit/torch/lamb.hpp"

namespace moshpit {
namespace {

constexpr std::size_t longest_settings = 200;  // what a Trainer sends to its group

// Six digits, so that the last bits of a schedule's cosine on another machine do not count.
template <class Options>
std::string describe_adam(const char* name, const Options& options) {
  return fmt::format("{} lr={:g} weight_decay={:g} betas={:g},{:g} eps={:g}", name, options.lr(),
                     options.weight_decay(), std::get<0>(options.betas()),
                     std::get<1>(options.betas()), options.eps());
}

std::string describe_group(const torch::optim::OptimizerOptions& options) {
  if (const auto* sgd = dynamic_cast<const torch::optim::SGDOptions*>(&options)) {
    return fmt::format("SGD lr={:g} weight_decay={:g} momentum={:g} dampening={:g} nesterov={}",
                       sgd->lr(), sgd->weight_decay(), sgd->momentum(), sgd->dampening(),
                       sgd->nesterov());
  }
  if (const auto* adam = dynamic_cast<const torch::optim::AdamOptions*>(&options)) {
    return describe_adam("Adam", *adam);
  }
  if (const auto* adamw = dynamic_cast<const torch::optim::AdamWOptions*>(&options)) {
    return describe_adam("AdamW", *adamw);
  }
  const auto& lamb = dynamic_cast<const LambOptions&>(options);
  return fmt::format("Lamb lr={:g} weight_decay={:g} betas={:g},{:g} eps={:g} adapted={}",
                     lamb.lr(), lamb.weight_decay(), lamb.beta1(), lamb.beta2(), lamb.eps(),
                     lamb.adapted());
}

}  // namespace

std::string describe_settings(const torch::optim::Optimizer& optimizer) {
  std::set<std::string> groups;
  for (const auto& group : optimizer.param_groups()) groups.insert(describe_group(group.options()));
  std::string text = fmt::format("{}", fmt::join(groups, "; "));
  if (text.size() <= longest_settings) return text;
  // The checksum keeps a difference in the part that is cut off visible.
  const std::string rest = fmt::format("... {:016x}", checksum(as_bytes(text)));
  return text.substr(0, longest_settings - rest.size()) + rest;
}

}  // namespace moshpit
