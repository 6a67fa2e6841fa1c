// The methods that an experiment compares, by name, and one run of any of them.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <string_view>

#include "lab/experiment/training/moshpit_training.hpp"
#include "lab/experiment/training/training_world.hpp"

namespace moshpit {

enum class Method : std::uint8_t {
  all_reduce,
  all_reduce_overlapped,
  all_reduce_balanced,  // overlapped too
  parameter_server,
  local_sgd,
  ring_gossip,
  push_sum,
  push_sum_two,
  push_sum_overlapped,
  push_sum_two_overlapped,
  pair_gossip,
  push_sum_int8,  // to one peer, overlapped
  pair_gossip_int8,
  moshpit,
  moshpit_small_overlapped,  // in groups as small as the grid allows
  moshpit_overlapped,
  moshpit_fragments,  // in the smallest groups too: one fragment beside each local step
  moshpit_int4,       // outer mode: blocking averages of int4 changes
  moshpit_auto,       // auto mode in one group: it chooses its own period and codec
};

struct MethodDescription {
  Method method;
  std::string_view word;   // for machines
  std::string_view title;  // for a person
  bool is_gossip = false;  // as in the paper: in fp32, with neighbours only
  // And not gradients: then there may be several local steps from one communication to the next.
  bool averages_parameters = true;
  bool is_moshpit = false;
  bool is_all_reduce = false;  // of all, in every step
};

constexpr std::size_t method_count = 19;
extern const std::array<MethodDescription, method_count> methods;

const MethodDescription& describe(Method method);

inline bool is_push_sum(const MethodDescription& one) {
  return one.method >= Method::push_sum && one.method <= Method::push_sum_two_overlapped;
}

// Gossip peers share no anchor, so they round whole parameters, which need more bits than changes.
inline Codec gossip_codec(Method method) {
  const bool rounds = method == Method::push_sum_int8 || method == Method::pair_gossip_int8;
  return rounds ? Codec::int8 : Codec::fp32;
}

struct TrainingResult {
  TrainingCurve curve;
  AveragingTally tally;  // of Moshpit SGD; else zeros
  // Of all devices together, in virtual time, charged as ResNet-50's.
  double charged_samples_per_second = 0;
};

TrainingResult run_method(Method method, const Cluster& cluster, const TrainingPlan& plan,
                          Model& model, const Dataset& dataset);

}  // namespace moshpit
