// Runs a FleetRow in the simulated world, in auto mode and on one thread. It sees the peers only
// through Trainee and StepReport, so it does not depend on the protocol.
//
// The model has the real one's charges in every program. It has the real one's number of chunks
// only in a program that links test/scenarios/stand_in_chunk_layout.cpp.
#pragma once

#include <cstdint>
#include <functional>
#include <string>

#include "sim/training/fleet_figures.hpp"
#include "sim/training/fleet_row.hpp"
#include "sim/training/letter_model.hpp"

namespace moshpit::sim {

using FleetLog = std::function<void(const std::string&)>;

// `log`, if set, gets a line for each death, each join, and each step of the traced machine.
FleetFigures run_fleet(const FleetRow& row, std::uint64_t seed, const FleetLog& log = {});

struct TrainedFleet {
  double loss = 0;    // infinite if the run has not ended in three times its time
  Duration took{0};   // from the first step to the final model
  double period = 0;  // in seconds
};

// A whole run of the task, with the traffic of 25M parameters.
TrainedFleet train_fleet(FleetRow row, const LetterTask& task);

}  // namespace moshpit::sim
