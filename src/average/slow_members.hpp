// SlowMembers: finds the members whose links set the pace of an auto run. Pure.
//
// To a slow member all others look equally slow. So the owner of a slice tells those whose
// contributions came late, and each peer judges itself by what it is told.
#pragma once

#include <deque>
#include <map>
#include <set>
#include <vector>

#include "base/costs.hpp"
#include "moshpit/report.hpp"
#include "wire/group.hpp"

namespace moshpit {

// Whether the group's own member has measured far less bandwidth than most. Small rounds measure
// badly, but only this shows a slow downlink.
bool has_least_bandwidth(const Group& group);

class SlowMembers {
 public:
  // Returns whom to tell that they were late. `is_narrowest`: has_least_bandwidth().
  std::vector<PeerId> round_ended(const RoundReport& report, bool is_narrowest, const Costs& costs);
  void hear(const PeerId& from, RoundTime was_late_in);
  // Whether this peer is one of them.
  bool sets_the_pace() const;

 private:
  struct OwnRound {
    RoundTime time;
    std::vector<PeerId> witnesses{};  // the owners of its contributions, unless they were late
    bool was_narrow = false;          // the round was slow, and its link the narrowest
  };

  bool was_late(const OwnRound& round) const;

  std::deque<OwnRound> rounds_;
  std::map<RoundTime, std::set<PeerId>> complaints_;
};

}  // namespace moshpit
