// Training: what a peer does between joining a run and leaving it: batches of its data, averaging
// beside them, a last evaluation.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "app/system/interrupt.hpp"
#include "app/system/output.hpp"
#include "app/training/isolation.hpp"
#include "app/training/learners.hpp"
#include "moshpit/moshpit.hpp"

namespace moshpit {

struct TrainingOptions {
  OwnData data;
  std::uint32_t batch = 32;
  std::uint32_t micro_batch = 0;  // examples computed at a time; 0: all of a batch
  double effort = 1;              // share of one core that computing takes; 1: all there is
  std::string save;               // file for the final parameters, raw fp32
  std::string checkpoints;        // folder for checkpoints; empty: none are written
  std::optional<double> checkpoint_seconds;
  std::size_t keep = 3;  // of them
};

// For somebody else, to take part in this training.
std::string join_command(const Invite& invite, const TrainingOptions& options);

// What is trained: by which learner, as the run says, and from where.
struct Assignment {
  Learner* learner = nullptr;  // null: nothing is
  RunSettings settings;
  std::optional<Checkpoint> from;  // else from the state of the run, or the first parameters
};

// Trains until the run is over or an interrupt comes. Returns the program's exit code.
int train(Peer& peer, Assignment assignment, const TrainingOptions& options, Isolation& isolation,
          const Output& output, const Interrupt& interrupt);

}  // namespace moshpit
