// Reunion: keeps a member's former anchors through its steps, and merges them with those of peers
// that were apart. replica/common_anchors.hpp decides. One thread: the loop's.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <vector>

#include "average/admission.hpp"
#include "average/averager.hpp"
#include "loop/task_group.hpp"
#include "replica/common_anchors.hpp"
#include "transfer/donor.hpp"

namespace moshpit {

class Reunion {
 public:
  // All of them outlive it.
  Reunion(Network& network, Averager& averager, const Donor& donor, const RunPlan& plan);

  struct Step {
    std::uint32_t fragment = 0;
    AnchorNews news{};
    // The present anchor, and those that the news name. None in the closing steps.
    std::vector<StepAnchor> anchors{};
  };
  Step step_begins(const StepRequest& request);
  // In place of the group's repair. Nothing, and no round, if the members have no anchor in common.
  Task<std::optional<RoundReport>> merge(const Step& step, Admission& admission);
  void step_ended(const Step& step, const StepReport& report, const Admission& admission,
                  Review& review);
  // This peer has taken the state of these donors. A follower keeps no anchors.
  void state_replaced(std::span<const PeerId> donors, Review& review);

  // The peer is about to download the present anchors.
  void lend_to(const PeerId& peer) { anchors_.lend_to(peer); }
  // This peer has downloaded them. So may any other that is linked.
  void state_downloaded();
  // The kept anchors are no ancestors of downloaded weights, which may be those of another side.
  void forget_anchors();
  // A replay has added the members' results to this replica.
  void replayed_from(const RunState& base);
  void replace(const Values& part, const Values& copy) { anchors_.replace(part, copy); }

  std::uint64_t bytes_of_weights() const { return bytes_of_weights_; }  // handed on to this peer
  bool can_merge() const { return anchors_.keeps_any(); }
  bool keeps_anchor_for(const PeerId& peer) const { return anchors_.keeps_any_for(peer); }

 private:
  Task<> hand_on(Admission& admission, MergeTerms terms, Values merged, double work);
  void dial_the_cut_off();
  Task<> dial(Contact peer);
  CommonAnchors::Links links() const;
  std::vector<CommonAnchors::Attendee> attendees(const RoundReport& round,
                                                 const Admission& admission,
                                                 const Review& review) const;
  void warn_of_dropped_work(std::span<const PeerId> others, bool has_lost, Review& review);

  Network& network_;
  Averager& averager_;
  const Donor& donor_;
  const RunPlan& plan_;
  CommonAnchors anchors_;
  // By fragment, until its next step. Their fingerprints take too long to compute all at once.
  std::map<std::uint32_t, StepAnchor> before_replay_;
  std::uint64_t bytes_of_weights_ = 0;
  std::set<PeerId> dialled_;
  TaskGroup dials_{network_.loop()};
};

}  // namespace moshpit
