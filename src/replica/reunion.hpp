// Reunion: tells the History who was in each step and who is cut off, dials those again, and warns
// when sides were apart for too long to merge. One thread: the loop's.
#pragma once

#include <cstdint>
#include <set>
#include <span>
#include <vector>

#include "average/admission.hpp"
#include "loop/task_group.hpp"
#include "replica/history.hpp"
#include "transfer/donor.hpp"

namespace moshpit {

class Reunion {
 public:
  // All of them outlive it.
  Reunion(Network& network, const Donor& donor, History& history)
      : network_(network), donor_(donor), history_(history) {}

  // `anchor`: the one that the step began with.
  void step_ended(std::uint32_t fragment, StepAnchor anchor, const RoundReport& round,
                  const Admission& admission, Review& review);
  // This peer has taken the members' state. A follower keeps no anchors.
  void state_replaced(Review& review);
  // This peer has downloaded the present anchors. So may any other that is linked.
  void state_downloaded();

 private:
  void dial_the_cut_off();
  Task<> dial(Contact peer);
  Holders::Links links() const;
  std::vector<History::Attendee> attendees(const RoundReport& round, const Admission& admission,
                                           const Review& review) const;
  void warn_of_dropped_work(std::span<const PeerId> others, bool has_lost, Review& review);

  Network& network_;
  const Donor& donor_;
  History& history_;
  std::set<PeerId> dialled_;
  TaskGroup dials_{network_.loop()};
};

}  // namespace moshpit
