// CommonAnchors: the former anchors that a member of an auto run keeps for peers that may return.
// Pure (docs/internals/rejoining.md).
//
// An anchor is kept for each peer that held it too, until that peer is known to hold a later one.
// In a healthy group that takes one or two steps. When sides that were apart meet, each takes its
// difference from the newest anchor that all have, and they average these as one packed change.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <vector>

#include "base/provenance.hpp"
#include "moshpit/ids.hpp"
#include "moshpit/time.hpp"
#include "moshpit/values.hpp"

namespace moshpit {

// A fragment's anchor, as a step began with it.
struct StepAnchor {
  Values values;
  std::uint64_t fingerprint = 0;
  double work = 0;
  std::uint64_t step = 0;
  std::uint64_t position = 0;  // the run's optimizer steps
};

std::uint64_t fingerprint_of(const Sketch& sketch);
// 0 without a sketch.
std::uint64_t fingerprint_of(const Provenance& member);

class CommonAnchors {
 public:
  explicit CommonAnchors(std::uint32_t fragments) : parts_(fragments) {}

  // Returns what to tell the group.
  AnchorNews step_begins(std::uint64_t step, std::uint32_t fragment);
  // Newest first.
  std::vector<StepAnchor> kept(std::uint32_t fragment) const;

  struct Attendee {
    PeerId id;
    bool had_same_anchor = false;
    bool has_same_result = false;  // if this peer is in its view too
    AnchorNews news{};
    bool is_relayed = false;
  };
  // `is_spoilt`: its view lacked a member.
  void step_ended(std::uint32_t fragment, StepAnchor anchor, std::span<const Attendee> others,
                  bool is_spoilt);

  struct Links {
    std::set<PeerId> linked;
    std::set<PeerId> silent;       // their links have ended as those of a partition do
    std::set<PeerId> downloading;  // a state that this peer has lent
    bool has_no_line = false;
  };
  // After each step. Peers that could come and do not are forgotten, as are the dead.
  void look_for_absent(const Links& links, Time now);
  // The peer gets the present anchors in a download. Those who download later get them too.
  void lend_to(const PeerId& peer);
  // A replay has led from this anchor to the present one. Other peers may still be at it.
  void replayed_from(std::uint32_t fragment, StepAnchor anchor);
  // An anchor has been moved to a file.
  void replace(const Values& anchor, const Values& copy);
  void clear();

  bool keeps_any() const { return !holders_.empty(); }
  bool keeps_any_for(const PeerId& peer) const;
  // Those of the peers for which an anchor was kept until the sides were too far apart. Each is
  // returned once, with the position at which they parted.
  std::map<PeerId, std::uint64_t> take_given_up(std::span<const PeerId> peers);

 private:
  struct Kept {
    StepAnchor anchor;
    std::set<PeerId> holders;
    std::set<PeerId> moved_on;  // got the step's result, unless they say otherwise
    bool is_lent = false;
  };
  struct Part {
    std::vector<Kept> kept;    // oldest first
    std::set<PeerId> holders;  // of the present anchor
    bool is_lent = false;
  };
  struct Holder {
    bool is_relayed = false;
    bool is_linked = true;
    bool is_cut_off = false;
    std::uint64_t missed = 0;  // steps since it came or was cut off
    Time missing_since{};
    std::uint64_t attended = 0;  // its latest step here
  };

  void keep(Part& part, StepAnchor anchor, std::span<const Attendee> others);
  void hear(const Attendee& attendee, std::uint64_t step);
  bool lacks_recent_member(std::uint64_t step) const;
  void add_downloading(const PeerId& peer);
  void give_up_old(std::uint64_t position);
  void give_up(Kept& kept);
  void forget(const PeerId& peer);
  void drop_unneeded();

  std::vector<Part> parts_;
  std::map<PeerId, Holder> holders_;
  std::map<PeerId, std::uint64_t> given_up_;
  std::set<std::uint64_t> under_way_;
  std::uint64_t latest_step_ = 0;
  std::uint64_t spoilt_step_ = 0;
};

struct MergeTerms {
  StepAnchor base;
  double weight = 0;  // of this member's difference from it
  Codec codec = Codec::int4;
  bool has_base = true;  // otherwise this member has no weight, and cannot use the round's result
  // A member with the base, and those without, to which it sends the merged anchor. Or nobody.
  std::vector<std::size_t> handed_on{};
};

// All members agree on whether there are any. `own` begins with this member's present anchor.
// A member that has joined a side later lacks the base, and does not keep the sides from merging.
std::optional<MergeTerms> merge_terms(std::span<const Provenance> members,
                                      std::span<const StepAnchor> own, std::uint32_t fragments);

}  // namespace moshpit
