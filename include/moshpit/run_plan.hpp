// RunPlan: what every peer of a run agrees on. The peer that starts the run chooses it; the others
// learn it on joining.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>

#include "moshpit/codec.hpp"
#include "moshpit/grid.hpp"
#include "moshpit/time.hpp"

namespace moshpit {

// Sums of so large weights, of all members of a group, are still far from the largest double.
inline constexpr double largest_weight_limit = 1e300;

inline constexpr std::uint32_t rounds_limit = 256;  // of a step

// They travel in one answer, with the plan.
inline constexpr std::size_t model_name_limit = 200;
inline constexpr std::size_t settings_limit = 4096;
inline constexpr std::size_t layout_limit = 1024 * 1024;

// How a run trains (trainer.hpp).
enum class TrainingMode : std::uint8_t {
  moshpit_sgd = 0,  // local steps; the parameters are averaged
  collective = 1,   // gradients of all peers make one large batch, and everybody the same step
  outer = 2,        // local steps; what they changed is averaged and given to an outer optimizer
  // "auto": local steps; what they changed is averaged in the background, as often as links and
  // CPUs allow. Leave the period, the codec and the merge rule as plan_for() sets them.
  automatic = 3,
};

// What an average does with the local steps that were made while it was on its way.
enum class MergeRule : std::uint8_t {
  automatic = 0,  // replace with fragments, add without
  add = 1,        // their change is added to the average
  replace = 2,    // the average replaces the local values, so their change to those is dropped
};

inline constexpr std::uint32_t fragments_limit = 256;

struct RunPlan {
  // What the members make of the averages; trainer.hpp says more.
  TrainingMode mode = TrainingMode::moshpit_sgd;
  Grid grid;  // M^d places, for groups of M: most_in_group() says when they are larger
  // Of an averaging step; 0: d, one for each dimension of the grid, as many as a full one needs.
  // Where it has holes, each one more brings peers closer to the mean. At most rounds_limit.
  std::uint32_t rounds = 0;
  // A name that says what is trained: a peer with another one is refused. At most model_name_limit
  // printable ASCII characters.
  std::string model;
  // Whatever else the peers must agree on, in the words of the program that trains; at most
  // settings_limit printable ASCII characters, in lines. The library only hands it on.
  std::string settings;
  std::uint64_t elements = 0;  // length of the state: what all peers of the run are to hold alike
  // Length of the changes that collective and outer runs average: gradients, or what local steps
  // made of the parameters.
  std::uint64_t changes = 0;
  // TrainedModel::frozen of whoever started the run: who has something else there is refused. 0: it
  // may be anything, as where some peers keep it quantised.
  std::uint64_t frozen = 0;
  // Averaging steps until the run is over, the last of them in Trainer::finish(): steps_for() says
  // how many some amount of work takes. 0: it never is.
  std::uint64_t steps = 0;
  // Members that begin together: before the run's first averaging step whoever trains waits until
  // so many are there. The program does, and the Trainer of Python; in C++ Peer::members() tells.
  std::uint32_t members_to_begin = 0;
  std::uint32_t period = 16;  // local steps between averaging steps (tau of Moshpit SGD)
  // If not zero, an averaging step begins so long after the one before, however many local steps
  // that are: a slow device makes fewer. With a small overlap a quick one stands still in each.
  Duration period_time{0};
  std::uint32_t overlap =
      4;  // local steps that may go on beside an averaging step: usual_overlap()
  // Moshpit SGD: so much of what the mean moved by goes on top of the average whenever all
  // dimensions of the grid have had their turn, which makes up for much of what long periods and
  // overlap cost ("slow momentum", SlowMo, Wang et al. 2019, arXiv 1910.00643). Steps grow by
  // 1 / (1 - this): with .5 take half the learning rate.
  double slow_momentum = 0;
  double target_batch = 0;  // collective: samples of all peers together in an averaging step
  // Collective and outer: once in so many averaging steps (with fragments: periods), at least 2,
  // the peers average their buffers, and the rest of the state if it differs at all.
  std::uint32_t state_every = 16;
  // Outer: of Nesterov's method on the averaged change. DiLoCo found a momentum of .9 best, with
  // Adam and periods of 500 local steps; with SGD, which has one of its own, that is much.
  double outer_rate = 0.7;
  double outer_momentum = 0.5;
  std::uint64_t seed = 0;  // of whatever the peers draw alike, for example the first parameters
  // Contributions that weigh more are refused (promise R7): from 1, what a state weighs, to
  // largest_weight_limit.
  double weight_limit = 1e9;
  Codec codec = Codec::fp32;  // of values that travel; what it rounds off is made up for later
  // Collective and outer: of the state, where that is averaged. It holds what must keep its range,
  // such as variances: bf16 does, at half of the bytes, fp16 and int8 do not.
  Codec state_codec = Codec::fp32;
  // 0: the grid stands. Otherwise the run begins on it, and goes on to the grid that fits whenever
  // the number of peers asks for another one, with at most so many places a side (Grid::fitting):
  // at most following_group_limit, and not less than the grid has.
  std::uint32_t largest_group = 0;
  // TrainedModel::layout of the peer that started the run, at most layout_limit bytes. Empty: only
  // the lengths are compared, as in runs and checkpoints of release 0.1.0.
  std::string layout;
  // The length of TrainedModel::attachments. 0: the run has none.
  std::uint64_t attachments = 0;
  // An update is left out of the average if its norm is this many times larger than both the other
  // members' and the run's recent ones. Its peer is named, and takes the others' state. This
  // protects against broken machines, not against peers that lie. Greater than 1; 0 turns it off.
  double outlier_factor = 20;
  // Moshpit SGD and outer: the model is cut into so many fragments, and every period / fragments
  // local steps an averaging step averages the next one (Streaming DiLoCo, arXiv 2501.18512). At
  // most `period`, and fragments_limit.
  std::uint32_t fragments = 1;
  MergeRule merge = MergeRule::automatic;  // of parameters, in Moshpit SGD and outer runs
  // The run ends when all peers together have trained on so many samples; see with_samples().
  // 0: only `steps` ends it.
  std::uint64_t samples = 0;

  bool operator==(const RunPlan&) const = default;
};

// What the peers of a run average at one of its steps.
enum class Averaged : std::uint8_t { state, change };
Averaged averaged_at(const RunPlan& plan, std::uint64_t step);
// Of which fragment. Step 1 averages fragment 0.
std::uint32_t fragment_at(const RunPlan& plan, std::uint64_t step);

}  // namespace moshpit
