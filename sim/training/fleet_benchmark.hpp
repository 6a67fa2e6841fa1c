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

namespace moshpit::sim {

using FleetLog = std::function<void(const std::string&)>;

// `log`, if set, gets a line for each death, each join, and each step of the traced machine.
FleetFigures run_fleet(const FleetRow& row, std::uint64_t seed, const FleetLog& log = {});

}  // namespace moshpit::sim
