// What `moshpit run` and `moshpit join` have in common: the options of a peer that takes part, and
// taking part.
#pragma once

#include <CLI/App.hpp>
#include <string>
#include <vector>

#include "app/options/plan_options.hpp"
#include "app/training/averaging_check.hpp"
#include "app/training/training.hpp"
#include "moshpit/moshpit.hpp"

namespace moshpit {

struct ParticipationOptions {
  PeerOptions peer;
  TrainingOptions training;
  RunSettings settings;  // of whoever starts the run; of others, what they take for granted
  PlanOptions plan;      // likewise
  AveragingCheckOptions check;
  std::string invite_file;
  std::string page;  // empty: none
  bool json = false;
  const CLI::App* command = nullptr;  // whose options these are
};

// The CLI11 group of the options that run_asked_for() leaves out. Help has its own headings.
inline constexpr const char* this_machine = "This machine";

// The option with which a run or a bench limits its peers.
void declare_bandwidth_limit(CLI::App& command, BandwidthLimit& limit,
                             const std::string& name = "--bandwidth-limit",
                             const std::string& whose = "a peer");
// An option for each of them.
void declare_run_settings(CLI::App& command, RunSettings& settings);
void declare_participation(CLI::App& command, ParticipationOptions& options);

// The names of the run's settings that somebody gave: as options, in a file or in the environment.
std::vector<std::string> settings_given(const CLI::App& command);

// The command with all that was given to it, wherever it stands, but for what concerns this machine
// only.
std::string run_asked_for(const CLI::App& command);

// For meet(). It never gives up: Interrupt ends a process that has nothing to save.
WhileWaiting telling_waits(const Output& output);

// Prints how to join, then trains (or, without a learner, checks averaging) until the run is over.
// Returns the program's exit code.
int take_part(Peer& peer, Assignment assignment, const ParticipationOptions& options,
              const Output& output, const Interrupt& interrupt);

}  // namespace moshpit
