// Assembly: coming together as one run and waiting until it has its members, so that an experiment
// begins with all of them. The calling thread waits.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <string>

#include "app/system/interrupt.hpp"
#include "app/system/output.hpp"
#include "moshpit/moshpit.hpp"

namespace moshpit {

// The run of the plan: starts it without an invite, else joins it. Errors: those of Peer.
Result<Peer> start_or_join(const RunPlan& plan, const std::string& invite, PeerOptions options);

// Whether somebody else trains: whoever joins a run that has begun waits for nobody.
bool has_begun(const Peer& peer);

struct Gathering {
  std::uint64_t steps_begun = 0;      // that the run came with
  std::chrono::seconds patience{60};  // for each next one
};

// What a person is told while so many of them are there.
std::string whom_it_awaits(std::size_t awaited, std::size_t there, std::chrono::seconds patience);

// Until as many have joined as the run's plan says and each stands where it finds a group, as far
// as the grid has places for them, or until the run has begun. Says what it waits for. Error:
// unreachable if they did not come, also because of an interrupt.
Result<void> wait_for_members(Peer& peer, const Gathering& all, const Output& output,
                              const Interrupt& interrupt);

}  // namespace moshpit
