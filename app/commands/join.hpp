// Taking part in a run that is there already.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "app/commands/participation.hpp"

namespace moshpit {

struct SeenRun {
  RunPlan plan;
  std::uint64_t step = 0;

  bool is_over() const { return plan.steps > 0 && step >= plan.steps; }
};

// Without taking a place in it.
Result<SeenRun> look_at_run(const Invite& invite, PeerOptions peer, const Output& output);

// Whether the run that this machine was in goes on without it, as a look at it says. What is over
// is forgotten; what merely cannot be reached may be there next time.
Result<bool> still_goes_on(const Result<SeenRun>& run, const std::string& identity);

// Returns the program's exit code. `own`: what this peer has of the run, if anything.
int join_run(ParticipationOptions options, Invite invite, std::optional<Checkpoint> own,
             const Output& output, const Interrupt& interrupt);

}  // namespace moshpit
