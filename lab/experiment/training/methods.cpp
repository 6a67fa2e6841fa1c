#include "lab/experiment/training/methods.hpp"

#include <utility>

#include "lab/experiment/training/all_reduce_sgd.hpp"
#include "lab/experiment/training/local_sgd.hpp"
#include "lab/experiment/training/pair_gossip_sgd.hpp"
#include "lab/experiment/training/parameter_server.hpp"
#include "lab/experiment/training/push_sum_sgd.hpp"
#include "lab/experiment/training/ring_gossip_sgd.hpp"

namespace moshpit {
namespace {

MoshpitTraining moshpit_training_for(Method method, TrainingWorld& world) {
  if (method == Method::moshpit_auto) return MoshpitTraining::in_auto_mode(world);
  if (method == Method::moshpit_int4) return MoshpitTraining::in_int4(world);
  const bool streams = method == Method::moshpit_fragments;
  const bool small = streams || method == Method::moshpit_small_overlapped;
  const Grid grid = small ? smallest_groups_for(world.size()) : square_for(world.size());
  return {world, grid, method != Method::moshpit, streams ? world.plan().period : 1};
}

}  // namespace

const std::array<MethodDescription, method_count> methods{{
    {Method::all_reduce, "ar-sgd", "AR-SGD", false, false, false, true},
    {Method::all_reduce_overlapped, "ar-sgd-overlap", "AR-SGD, overlap", false, false, false, true},
    {Method::all_reduce_balanced, "ar-sgd-balanced", "AR-SGD, balanced", false, false, false, true},
    {Method::parameter_server, "parameter-server", "parameter server", false, false},
    {Method::local_sgd, "local-sgd", "local SGD"},
    {Method::ring_gossip, "d-psgd", "D-PSGD, ring", true},
    {Method::push_sum, "sgp-1", "SGP, 1 peer", true},
    {Method::push_sum_two, "sgp-2", "SGP, 2 peers", true},
    {Method::push_sum_overlapped, "sgp-1-overlap", "SGP, 1 peer, overlap", true},
    {Method::push_sum_two_overlapped, "sgp-2-overlap", "SGP, 2 peers, overlap", true},
    {Method::pair_gossip, "ad-psgd", "AD-PSGD", true},
    {Method::push_sum_int8, "sgp-1-overlap-int8", "SGP, overlap, int8"},
    {Method::pair_gossip_int8, "ad-psgd-int8", "AD-PSGD, int8"},
    {Method::moshpit, "moshpit-sgd", "Moshpit SGD", false, true, true},
    {Method::moshpit_small_overlapped, "moshpit-sgd-small-overlap", "Moshpit, small, overlap",
     false, true, true},
    {Method::moshpit_overlapped, "moshpit-sgd-overlap", "Moshpit SGD, overlap", false, true, true},
    {Method::moshpit_fragments, "moshpit-sgd-fragments", "Moshpit SGD, fragments", false, true,
     true},
    {Method::moshpit_int4, "moshpit-int4", "Moshpit, int4", false, true, true},
    {Method::moshpit_auto, "moshpit-auto", "Moshpit, auto mode", false, true, true},
}};

const MethodDescription& describe(Method method) {
  return methods[static_cast<std::size_t>(method)];
}

TrainingResult run_method(Method method, const Cluster& cluster, const TrainingPlan& plan,
                          Model& model, const Dataset& dataset) {
  const std::size_t servers = method == Method::parameter_server ? 1 : 0;
  TrainingWorld world(cluster, plan, model, dataset, servers);
  world.wires().send_in(gossip_codec(method));
  TrainingResult result;
  switch (method) {
    case Method::all_reduce:
      AllReduceSgd(world).run();
      break;
    case Method::all_reduce_overlapped:
      AllReduceSgd(world, {.overlapped = true}).run();
      break;
    case Method::all_reduce_balanced:
      AllReduceSgd(world, {.overlapped = true, .balanced = true}).run();
      break;
    case Method::parameter_server:
      ParameterServer(world).run();
      break;
    case Method::local_sgd:
      LocalSgd(world).run();
      break;
    case Method::ring_gossip:
      RingGossipSgd(world).run();
      break;
    case Method::push_sum:
      PushSumSgd(world, {1, false}).run();
      break;
    case Method::push_sum_two:
      PushSumSgd(world, {2, false}).run();
      break;
    case Method::push_sum_overlapped:
    case Method::push_sum_int8:
      PushSumSgd(world, {1, true}).run();
      break;
    case Method::push_sum_two_overlapped:
      PushSumSgd(world, {2, true}).run();
      break;
    case Method::pair_gossip:
    case Method::pair_gossip_int8:
      PairGossipSgd(world).run();
      break;
    case Method::moshpit:
    case Method::moshpit_small_overlapped:
    case Method::moshpit_overlapped:
    case Method::moshpit_fragments:
    case Method::moshpit_int4:
    case Method::moshpit_auto: {
      MoshpitTraining training = moshpit_training_for(method, world);
      training.run();
      result.tally = training.tally();
      break;
    }
  }
  result.curve = std::move(world).finish();
  const CurvePoint& end = result.curve.points.back();
  result.charged_samples_per_second =
      end.samples / end.seconds * cluster.charged_batch / static_cast<double>(plan.batch);
  return result;
}

}  // namespace moshpit
