// What `moshpit run` is told.
#pragma once

#include <CLI/App.hpp>
#include <cstdint>
#include <optional>
#include <string>

#include "app/commands/participation.hpp"

namespace moshpit {

struct RunOptions {
  ParticipationOptions participation;
  std::string grid;
  std::optional<std::uint32_t> expect;
  std::uint32_t wait_for = 0;  // members, before the first step
  std::optional<std::uint32_t> group;
  std::uint64_t steps = 4000;
  std::string resume;
  std::string file;  // that settings were read from (layers.hpp)
};

void declare_run_options(CLI::App& command, RunOptions& options);

// The given invite, if any. --resume starts a new run, so it ignores one that is not pre-made.
Result<std::optional<Invite>> invite_to_run_with(const RunOptions& options);

// On which the run begins.
Result<Grid> first_grid(const RunOptions& options);
// RunPlan::largest_group.
std::uint32_t largest_group(const RunOptions& options);

// Of a run that trains anew.
RunPlan training_plan(const RunOptions& options, const Grid& grid, Learner& learner);

// Does what decide() says, and trains. Returns the program's exit code.
int enter_run(const RunOptions& options, const std::optional<Invite>& premade,
              std::optional<Checkpoint> from, const Output& output, const Interrupt& interrupt);

// Joins, resumes or starts the run of a pre-made invite. Returns the program's exit code.
int run_with_premade(RunOptions options, const Invite& invite, const Output& output,
                     const Interrupt& interrupt);

}  // namespace moshpit
