// Moshpit SGD, as the product does it: every device is a peer that trains (sim::Trainee) in one run
// of the simulated world, beside its averaging steps. The momentum
// stays with the device, as with the methods that this is compared with.
//
// The vectors that travel are as small as the model that is trained; each of their bytes takes as
// long on the wires as so many as make ResNet-50's vector of it (NetworkModel::bulk_weight). What
// peers say to one another, to find groups for example, is charged as it is. Joining is not
// charged: training begins when all have their places, as with the other methods.
#pragma once

#include <cstdint>

#include "lab/experiment/training/training_world.hpp"
#include "moshpit/grid.hpp"
#include "moshpit/run_plan.hpp"

namespace moshpit {

// What became of the averaging steps of all peers that were settled.
struct AveragingTally {
  std::uint64_t steps = 0;
  double seconds = 0;  // all of them together, with the delay before each
  std::uint64_t rounds = 0;
  std::uint64_t rounds_averaged = 0;  // with somebody
  std::uint64_t members = 0;          // of the groups of those, this peer included
  std::uint64_t rounds_failed = 0;
};

class MoshpitTraining {
 public:
  // Overlapped, local steps go on beside an averaging step, as many as usual_overlap() says;
  // otherwise they wait for it. With fragments, an average replaces those steps.
  // Requires: at most as many fragments as the period has steps.
  MoshpitTraining(TrainingWorld& world, Grid grid, bool overlapped = true,
                  std::uint32_t fragments = 1);
  // Outer mode without overlap. The world's slow momentum is the outer momentum, and a step has a
  // round for each dimension of large_groups_for().
  static MoshpitTraining in_int4(TrainingWorld& world);
  // In one group, up to following_group_limit devices. It ignores the world's period, rounds and
  // slow momentum.
  static MoshpitTraining in_auto_mode(TrainingWorld& world);

  void run();

  const AveragingTally& tally() const { return tally_; }

 private:
  MoshpitTraining(TrainingWorld& world, RunPlan plan);

  TrainingWorld& world_;
  RunPlan plan_;
  AveragingTally tally_;
};

// The smallest square with a place for each.
Grid square_for(std::size_t devices);
// The full grid with the smallest groups: 3x3x3x3 for 81. The square if there is none with more
// than two dimensions.
Grid smallest_groups_for(std::size_t devices);
// One group for 16 or 27, and 9x9 for 81: no cluster of the experiment leaves holes in it.
Grid large_groups_for(std::size_t devices);

}  // namespace moshpit
