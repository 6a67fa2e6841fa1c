// Follower: a peer whose link is too slow for the rounds. It exchanges one fragment after the other
// with one member, its sponsor (sponsorship.hpp), at its own pace. One thread: the loop's.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "base/shared_draft.hpp"
#include "net/network.hpp"
#include "replica/replica_layout.hpp"

namespace moshpit {

class Follower {
 public:
  Follower(Network& network, const ReplicaLayout& layout) : network_(network), layout_(layout) {}

  // `own`: a replica, or nothing. False if no member takes this peer.
  Task<bool> find_sponsor(RunState own);
  // After a failure of these two, the sponsor's mirror is of no use, and neither is this object.
  // The state that the mirror begins with.
  Task<std::optional<RunState>> first_state();
  // The outcome's mean moves the fragment's anchor to the mirror. Requires: a change of auto mode.
  Task<std::optional<StepOutcome>> exchange(StepRequest request, std::uint16_t setup);

  const PeerId& sponsor() const { return sponsor_; }
  // The time that the link needs for all fragments, by the latest one.
  Duration cycle() const { return cycle_; }
  // The members' period.
  Duration period() const { return from_seconds(head_.period); }
  double local_step() const { return head_.local_step; }  // in seconds

 private:
  struct Transfer {
    Range pieces;                          // that are still to be begun
    SharedDraft values;                    // of the first state
    const StepRequest* request = nullptr;  // null for the first state
    Packed mean{};
    bool has_failed = false;
  };

  Task<> carry(Transfer& transfer);
  Task<> carry_pieces(Transfer& transfer);
  ReplicaQuestion question_for(std::uint32_t index, const StepRequest* request) const;
  bool take(ByteView answer, const ReplicaLayout::Piece& piece, Transfer& transfer) const;
  Task<bool> submit(ReplicaQuestion question);
  Review review_of(const StepRequest& request) const;
  StepOutcome outcome_of(const StepRequest& request, Packed mean) const;

  Network& network_;
  const ReplicaLayout& layout_;
  PeerId sponsor_;
  ReplicaHead head_;
  RunState own_;                   // until the first state is here
  std::vector<bool> is_mirrored_;  // by fragment of that
  Duration cycle_{0};
};

}  // namespace moshpit
