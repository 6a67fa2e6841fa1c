// MeetingPoint: the list of visitors at one address of a pre-made invite, and the permission to
// start the run. It needs no model and no plan, and keeps nothing across a restart. A pure machine.
//
// While any member checks in, there is a run, and visitors are sent to it. Otherwise the best
// candidate may start one. At most one candidate has that permission at a time. It gives it back
// with its next check-in, in which it is either a member or still a candidate.
#pragma once

#include <chrono>
#include <map>
#include <optional>
#include <vector>

#include "base/address.hpp"
#include "moshpit/time.hpp"
#include "wire/meeting_messages.hpp"

namespace moshpit {

class MeetingPoint {
 public:
  // Nobody may start before a candidate has waited so long. In that time the members of a run find
  // a meeting point that was restarted, and machines that were started together arrive.
  static constexpr Duration gathering_takes = std::chrono::seconds(5);
  // A visitor that misses several check-ins in a row is gone.
  static constexpr Duration forgotten_after = std::chrono::seconds(8);

  CheckInAnswer check_in(const Contact& from, const CheckIn& said, Time now);
  // With a watch-only invite: whatever it claims, it only waits for the run.
  CheckInAnswer check_in_watcher(const PeerId& from, Time now) {
    return check_in({from, {}}, {.role = VisitorRole::joiner}, now);
  }

 private:
  struct Visitor {
    Contact contact;
    CheckIn said;
    Time since;  // in this role
    Time last;
  };

  std::vector<Contact> members_for(const Contact& from, const CheckIn& said) const;
  bool is_chosen(const PeerId& candidate, Time now) const;

  std::map<PeerId, Visitor> visitors_;
  std::optional<PeerId> permitted_;
};

}  // namespace moshpit
