// Seats: which peer owns each chunk of each fragment. Pure.
//
// An owner holds its chunks' residuals and momentum, so a chunk moves only when its owner has gone,
// or has plainly more than its share. While an owner misses a step, others stand in for it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <span>
#include <utility>
#include <vector>

#include "fleet/step_members.hpp"

namespace moshpit {

class Seats {
 public:
  // The table as a former leader had it.
  void adopt(std::uint32_t fragment, std::vector<PeerId> owners) {
    tables_[fragment] = std::move(owners);
  }
  // In all fragments, for each of these members.
  std::vector<std::size_t> chunks_of(const StepMembers& members) const;

  // Returns an attendee for each chunk. Requires: an attendee has a share above 0.
  std::vector<std::uint16_t> assign(std::uint32_t fragment, std::size_t chunks,
                                    const StepMembers& members, std::span<const double> shares,
                                    std::size_t attendees);

 private:
  std::map<std::uint32_t, std::vector<PeerId>> tables_;
};

}  // namespace moshpit
