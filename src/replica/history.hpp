// History: the past anchors and results that a peer of an auto run keeps, so that it and others can
// be brought level (docs/internals/rejoining.md). sync.hpp and merge.hpp read it. Pure.
//
// Results are kept up to a size. An anchor is kept for each peer that held it too, until that peer
// is known to hold a later one. In a healthy group that takes one or two steps.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <vector>

#include "base/fingerprint.hpp"
#include "base/packed.hpp"
#include "base/provenance.hpp"
#include "replica/holders.hpp"
#include "replica/replica_layout.hpp"

namespace moshpit {

// A fragment's anchor, as a step began with it.
struct StepAnchor {
  Values values;
  std::uint64_t fingerprint = 0;
  double work = 0;
  std::uint64_t step = 0;
  std::uint64_t position = 0;   // the run's optimizer steps
  std::vector<bool> held_by{};  // in a merge, the members that are known to have had it
};

class History {
 public:
  explicit History(const RunPlan& plan);

  // --- replicas ---

  // `unproven_from`: as in Attendance. Requires: is_replica(), and all its steps have been told.
  void note(RunState replica, std::optional<std::uint64_t> unproven_from);
  bool has_replica() const { return !replica_.more.empty(); }
  const RunState& replica() const { return replica_; }
  // The last replica that was probably the members' too, or nothing. A replay begins from it.
  const RunState& base() const { return base_; }
  void set_base(RunState base) { base_ = std::move(base); }
  // The follower's anchors, by piece. An empty piece stands for zeros.
  std::vector<Values>& mirror() { return mirror_; }
  // Former anchors that are kept for longer than a healthy group needs them. They may repeat.
  std::vector<Values> seldom_needed() const;
  // An anchor has been moved to a file.
  void replace(const Values& anchor, const Values& copy);

  // --- results ---

  struct Logged {
    Packed mean;
    Time time;
    std::size_t bytes = 0;
  };
  // What the step adds to the anchor.
  void add_result(std::uint64_t step, Packed mean, Time now);
  // The replica was changed in another way in this step.
  void forget_results_until(std::uint64_t step);
  // With the results that led to it.
  void forget_replica();
  // Those of all steps after logged_since().
  const std::map<std::uint64_t, Logged>& results() const { return results_; }
  std::uint64_t logged_since() const { return since_; }
  std::size_t logged_bytes() const { return bytes_; }
  // Empty unless the results lead on from the replica of that step.
  Fingerprints fingerprints_at(std::uint64_t step) const;

  // --- anchors that other peers may be at ---

  struct Attendee {
    PeerId id;
    bool had_same_anchor = false;
    bool has_same_result = false;  // if this peer is in its view too
    AnchorNews news{};
    bool is_relayed = false;
  };
  // Returns what to tell the group.
  AnchorNews step_begins(std::uint32_t fragment, const StepAnchor& present);
  // Newest first. Requires: a step of the fragment has begun since replayed().
  std::vector<StepAnchor> kept(std::uint32_t fragment) const;
  // Sets `held_by` in the anchors of a step that is under way, of which the present one is first.
  void name_holders(std::uint32_t fragment, std::span<StepAnchor> anchors,
                    std::span<const PeerId> members) const;
  // `is_spoilt`: its view lacked a member.
  void step_ended(std::uint32_t fragment, StepAnchor anchor, std::span<const Attendee> others,
                  bool is_spoilt);
  // After each step.
  void look_for_absent(const Holders::Links& links, Time now);
  // The peer gets the present anchors in a download. Those who download later get them too.
  void lend_to(const PeerId& peer);
  // A replay has led on from the base. Other peers may still be at it.
  void replayed();
  void forget_anchors();
  bool keeps_any() const { return !holders_.empty(); }
  bool keeps_any_for(const PeerId& peer) const { return holders_.has(peer); }
  auto take_given_up(std::span<const PeerId> peers) { return holders_.take_given_up(peers); }

 private:
  struct Kept {
    StepAnchor anchor;
    Holders::Set holders;
    Holders::Set moved_on;  // got the step's result, unless they say otherwise
    bool is_lent = false;
  };
  struct Part {
    std::vector<Kept> kept;  // oldest first
    Holders::Set holders;    // of the present anchor
    bool is_lent = false;
  };

  void hear(std::size_t holder, const AnchorNews& news);
  void give_up_old(std::uint64_t position);
  void drop_unneeded();

  RunState replica_;
  RunState base_;
  std::vector<Values> mirror_;

  std::map<std::uint64_t, Logged> results_;
  std::map<std::uint64_t, Fingerprints> fingerprints_;
  std::uint64_t since_ = 0;
  std::size_t bytes_ = 0;
  std::size_t capacity_;

  std::vector<Part> parts_;  // by fragment
  Holders holders_;
  std::set<std::uint64_t> under_way_;
  std::uint64_t latest_step_ = 0;
  std::uint64_t spoilt_step_ = 0;
};

}  // namespace moshpit
