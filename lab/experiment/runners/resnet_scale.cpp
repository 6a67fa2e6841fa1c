#include "lab/experiment/runners/resnet_scale.hpp"

#include <algorithm>

namespace moshpit {
namespace {

// Where all are as fast a balanced AR-SGD is one that overlaps. A run of Moshpit SGD takes as long
// as three to five of another method, most of it for what peers tell one another.
bool is_worth_a_run(Method method, const ResNetExperiment& options) {
  const bool homogeneous = options.cluster == "homogeneous";
  if (method == Method::all_reduce_balanced) return !homogeneous;
  // One group of 81 takes a quarter of an hour to simulate.
  if (method == Method::moshpit_auto) return homogeneous || !options.quick;
  if (method == Method::moshpit) return homogeneous || !options.quick;
  return method != Method::moshpit_overlapped || !options.quick;
}

bool is_compared(const MethodDescription& method, const ResNetExperiment& options) {
  if (options.methods.empty()) return is_worth_a_run(method.method, options);
  return std::ranges::find(options.methods, method.word) != options.methods.end();
}

}  // namespace

// `quick` fits 20 minutes of two processors, and the other 8 hours.
ResNetScale scale_of(const ResNetExperiment& options) {
  const bool homogeneous = options.cluster == "homogeneous";
  ResNetScale scale;
  scale.cluster_to_choose = homogeneous ? options.cluster : "heterogeneous_sample";
  if (options.quick) {
    scale.passes = homogeneous ? 5 : 2.5;
    scale.evaluations = 27;
    scale.rates = {0.2f, 0.4f};
    if (options.model == "mlp") scale.rates.insert(scale.rates.begin(), 0.1f);
    scale.periods = {1, 2};
  } else {
    scale.passes = 10;
    scale.evaluations = 45;
    scale.rates = {0.1f, 0.2f, 0.4f, 0.8f};
    scale.periods = homogeneous ? std::vector{1u, 2u, 4u} : std::vector{1u, 2u};
    scale.seeds_to_choose = 2;
  }
  if (options.passes > 0) scale.passes = options.passes;
  for (const MethodDescription& method : methods) {
    if (is_compared(method, options)) scale.methods.push_back(method.method);
  }
  return scale;
}

}  // namespace moshpit
