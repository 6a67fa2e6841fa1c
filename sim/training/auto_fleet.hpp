// AutoFleet: simulated peers that train in auto mode.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <vector>

#include "sim/swarm/trainee.hpp"
#include "sim/training/student_model.hpp"

namespace moshpit::sim {

struct FleetOptions {
  static constexpr Duration local_step = std::chrono::milliseconds(200);  // at a speed of 1

  std::vector<double> speeds{1, 1, 1, 1};
  std::uint64_t steps = 100;
  std::uint64_t seed = 1;
  NetworkModel network{};
  double speed_of_last_link = 1;
  std::uint32_t largest_group = 16;
  std::function<void(std::size_t peer, const StepReport&)> on_step{};
  Duration time_of_a_value{0};  // in a pass over the model
  double pauses_a_step = 0;     // the chance that a peer but the first stops for 50 steps
  std::function<std::unique_ptr<FleetModel>(Random data)> model{};  // without it, a StudentModel
  std::vector<std::uint32_t> sites{};  // of each peer, counted from 0; none: there are no gateways
  HostOptions gateway{};               // of each site
  std::uint64_t samples = 0;           // in place of the steps
  std::vector<double> batches{};       // the samples that each peer's count as; none: as they are
  std::function<Membership(std::size_t peer)> membership{};  // without it, the run has no owner
  std::function<Duration()> pause{};                         // of each peer, before each batch
};

// 100 Mbit/s and a round trip of 50 ms. Frames weigh so much that a period in int1 takes about as
// many bytes as one of 10M parameters.
NetworkModel slow_links();

class AutoFleet {
 public:
  // Returns when the peers have met and begin to train.
  explicit AutoFleet(const FleetOptions& options);
  ~AutoFleet();

  void run_for(Duration duration) { world_.run_until(world_.now() + duration); }
  // False if some peer has not finished within an hour.
  bool finish();

  // Kills the peer if it runs, and starts a new process on its machine. It joins through
  // `entrance`, or else through the next peer.
  void replace(std::size_t index, std::optional<std::size_t> entrance = {});

  World& world() { return world_; }
  Trainee& peer(std::size_t index) { return *trainees_[index]; }
  const FleetModel& model(std::size_t index) const;
  // That all machines have computed, with all their processes.
  double samples() const;
  double samples_of(std::size_t index) const;

 private:
  class Machine;

  std::vector<std::unique_ptr<Machine>> machines_;  // they outlive the world's trainees
  World world_;
  std::vector<Trainee*> trainees_;
  TraineeOptions common_;
  std::function<Membership(std::size_t peer)> membership_;
};

}  // namespace moshpit::sim
