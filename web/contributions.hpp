// Contributions: the samples that each member has brought into the model, with all machines that
// were seen. In a run without an owner, a machine's name stands for the member. Pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "moshpit/peer.hpp"

namespace moshpit {

struct Contributor {
  std::string name;
  std::size_t machines = 0;  // that are present
  double samples = 0;
};

class Contributions {
 public:
  void look(const std::vector<MemberStatus>& members);
  // The largest first. Empty if nobody has contributed, as outside auto mode.
  std::vector<Contributor> totals() const;

 private:
  // A machine that was out of sight may come back with its whole count.
  std::map<PeerId, Contributor> machines_;
  std::map<PeerId, std::pair<std::uint64_t, double>> latest_;  // the step and count of its record
};

}  // namespace moshpit
