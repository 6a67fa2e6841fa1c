#include "lab/experiment/training/moshpit_training.hpp"

#include <algorithm>
#include <cmath>
#include <fmt/format.h>
#include <memory>
#include <utility>
#include <vector>

#include "base/assert.hpp"
#include "base/codec_traits.hpp"
#include "base/hash.hpp"
#include "reduce/partition.hpp"
#include "sim/swarm/trainee.hpp"

namespace moshpit {
namespace {

using namespace std::chrono_literals;

// Virtual time within which everybody has come and has a place, and longer than any run takes.
constexpr Duration coming_takes = 300s;
constexpr Duration training_takes = 10'000h;

// Bytes of a chunk's frames that are no values: of contributions and results, on the mean. There
// are next to none in a vector of ResNet-50's size, whose chunks are a hundred times as long.
constexpr double frame_overhead = 80;

// A member owns whole chunks: of a small vector somebody owns a few hundredths more than its part,
// and of ResNet-50's next to nothing. By so much the small one would take longer in a group.
double part_of_largest_slice(double chunks, const Grid& grid) {
  const double part = chunks / grid.side();
  return part / std::ceil(part);
}

double fp32_weight(const Cluster& cluster, const RunPlan& plan) {
  const std::size_t elements = plan.elements / plan.fragments;
  const auto chunks = static_cast<double>(ChunkLayout(elements).count());
  const double bytes = static_cast<double>(elements * sizeof(float)) + chunks * frame_overhead;
  return cluster.vector_bytes / plan.fragments / bytes * part_of_largest_slice(chunks, plan.grid);
}

// A small fragment has fewer chunks than a large group has members, so a few owners carry most of
// the traffic. Their links are charged what every link would carry of ResNet-50 in int4, the finest
// codec of auto mode. Headers do not shrink with the values, so coarser codecs are overcharged,
// and a state in fp32 is undercharged.
double int4_weight(const Cluster& cluster, const RunPlan& plan) {
  constexpr double value_bytes = bits_per_value(Codec::int4) / 8;
  const ChunkLayout layout(plan.changes / plan.fragments);
  const auto chunks = static_cast<double>(layout.count());
  const double members = plan.grid.side();
  const double owned = std::ceil(chunks / members);
  const double frames = chunks - owned + owned * (members - 1);
  const double frame = static_cast<double>(layout.chunk_elements()) * value_bytes + frame_overhead;
  const double fragment = cluster.vector_bytes / sizeof(float) / plan.fragments * value_bytes;
  return 2 * (members - 1) / members * fragment / (frames * frame);
}

sim::NetworkModel network_of(const Cluster& cluster, const RunPlan& plan) {
  sim::NetworkModel model;
  model.latency_min = cluster.latency_min;
  model.latency_max = cluster.latency_max;
  model.bytes_per_second = cluster.bytes_per_second;
  model.frames_flow = true;
  const bool is_fp32 = plan.codec == Codec::fp32;
  model.bulk_weight = is_fp32 ? fp32_weight(cluster, plan) : int4_weight(cluster, plan);
  return model;
}

RunPlan default_plan(TrainingWorld& world, TrainingMode mode) {
  TrainedModel model;
  model.parameters = world.parameters(0);
  RunPlan plan = plan_for(model, mode);
  plan.model = "experiment";
  return plan;
}

RunPlan plan_of(TrainingWorld& world, const Grid& grid, bool overlapped, std::uint32_t fragments) {
  RunPlan plan = default_plan(world, TrainingMode::moshpit_sgd);
  plan.grid = grid;
  plan.rounds = world.plan().rounds;
  plan.period = world.plan().period;
  plan.slow_momentum = static_cast<double>(world.plan().slow_momentum);
  plan.fragments = fragments;
  plan.overlap = overlapped ? usual_overlap(plan) : 0;
  return plan;
}

// A device's part of the experiment. Training takes place from `began` on.
class DeviceStudy final : public sim::Study {
 public:
  DeviceStudy(const sim::World& swarm, TrainingWorld& world, std::size_t device,
              AveragingTally& tally)
      : swarm_(swarm), world_(world), device_(device), tally_(tally) {}

  void begin() { began_ = swarm_.now(); }

  TrainedModel trained() override {
    TrainedModel model;
    model.parameters = world_.parameters(device_);
    model.gradients = world_.slope(device_);
    model.optimizer_step = [this] { step(); };
    return model;
  }
  int parts() override { return parts_of_a_batch; }
  double work() override {
    const std::size_t part = std::exchange(part_, (part_ + 1) % parts_of_a_batch);
    return static_cast<double>(world_.add_part(device_, part));
  }
  Duration takes() override { return world_.step_time(device_); }
  bool is_over() override { return world_.over(); }
  Duration delay() override { return world_.wires().draw_round_delay(); }
  void settled(const StepReport& report, Duration took) override;

 private:
  void step() {
    world_.descend(device_, world_.slope(device_));
    world_.count(1, Time{} + (swarm_.now() - began_));
  }

  const sim::World& swarm_;
  TrainingWorld& world_;
  std::size_t device_;
  AveragingTally& tally_;
  Time began_{};
  std::size_t part_ = 0;  // of the batch, that comes next
};

void DeviceStudy::settled(const StepReport& report, Duration took) {
  ++tally_.steps;
  tally_.seconds += seconds(took);
  for (const RoundReport& round : report.rounds) {
    ++tally_.rounds;
    if (round.outcome == RoundOutcome::failed) ++tally_.rounds_failed;
    if (round.outcome != RoundOutcome::averaged) continue;
    ++tally_.rounds_averaged;
    tally_.members += round.members.size();
  }
}

}  // namespace

Grid square_for(std::size_t devices) {
  std::size_t side = 2;
  while (side * side < devices) ++side;
  return Grid::parse(fmt::format("{0}x{0}", side)).value();
}

Grid smallest_groups_for(std::size_t devices) {
  for (std::uint32_t side = 2; side * side * side <= devices; ++side) {
    std::size_t places = side;
    std::uint32_t dimensions = 1;
    for (; places < devices; places *= side) ++dimensions;
    if (places == devices) return Grid::create(side, dimensions).value();
  }
  return square_for(devices);
}

Grid large_groups_for(std::size_t devices) { return Grid::fitting(devices, 32); }

MoshpitTraining::MoshpitTraining(TrainingWorld& world, RunPlan plan)
    : world_(world), plan_(std::move(plan)) {}

MoshpitTraining::MoshpitTraining(TrainingWorld& world, Grid grid, bool overlapped,
                                 std::uint32_t fragments)
    : MoshpitTraining(world, plan_of(world, grid, overlapped, fragments)) {}

MoshpitTraining MoshpitTraining::in_auto_mode(TrainingWorld& world) {
  RunPlan plan = default_plan(world, TrainingMode::automatic);
  plan.largest_group = following_group_limit;
  plan.grid = Grid::fitting(world.size(), plan.largest_group);
  return {world, with_samples(std::move(plan), static_cast<std::uint64_t>(world.budget()))};
}

MoshpitTraining MoshpitTraining::in_int4(TrainingWorld& world) {
  RunPlan plan = default_plan(world, TrainingMode::outer);
  plan.grid = large_groups_for(world.size());
  plan.codec = Codec::int4;
  plan.period = world.plan().period;
  plan.outer_rate = 1;
  plan.outer_momentum = static_cast<double>(world.plan().slow_momentum);
  return {world, std::move(plan)};
}

void MoshpitTraining::run() {
  std::vector<std::unique_ptr<DeviceStudy>> studies;  // they outlive the world of the trainees
  sim::World swarm(world_.plan().seed, network_of(world_.cluster(), plan_));
  const RunId id{Hasher().add(as_bytes("experiment")).add(world_.plan().seed).digest()};
  std::vector<sim::Trainee*> trainees;
  for (std::size_t i = 0; i < world_.size(); ++i) {
    sim::Host& host = swarm.add_host();
    studies.push_back(std::make_unique<DeviceStudy>(swarm, world_, i, tally_));
    sim::TraineeOptions options;
    options.membership = {id, to_bytes("the secret of the run"), false};
    options.plan = plan_;
    if (i > 0) options.entrance = {swarm.host(0).address()};
    options.place = i;
    trainees.push_back(&host.start<sim::Trainee>(host, std::move(options), *studies[i]));
  }
  const auto all_placed = [&] { return std::ranges::all_of(trainees, &sim::Trainee::is_placed); };
  const bool came = swarm.run_until(all_placed, Time{} + coming_takes);
  MOSHPIT_ASSERT(came);
  for (const auto& study : studies) study->begin();
  for (sim::Trainee* trainee : trainees) trainee->begin();
  const auto all_finished = [&] {
    return std::ranges::all_of(trainees, &sim::Trainee::is_finished);
  };
  swarm.run_until(all_finished, swarm.now() + training_takes);
}

}  // namespace moshpit
