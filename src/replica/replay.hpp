// Replay: brings a copy of the state to the bytes that the members of an auto run have. Pure.
//
// Each piece has a step of its own. A missing piece comes as it is at its donor, and is then kept
// up to date with the donors' logged results while the other pieces come.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "base/shared_draft.hpp"
#include "replica/replica_layout.hpp"

namespace moshpit {

class Replay {
 public:
  struct Start {
    RunState base{};  // a replica that the members may have had, or nothing
    double work = 0;  // of this peer's state; a donor has as much, and more than the base
    std::uint64_t position = 0;  // this peer's, which its own steps have raised since the base
    bool can_merge = false;      // it knows of peers that have had its anchors
    std::size_t members = 0;     // that had the base, with this peer
  };

  Replay(const ReplicaLayout& layout, Start start);

  ReplicaQuestion head_question(Time now) const;
  // Nothing if the peer has refused, or is gone.
  void hear(const PeerId& peer, std::optional<ReplicaHead> head, Time now);
  // A site downloads over its link once. The peer that is furthest goes on, and the others wait
  // until it can be their donor.
  void set_neighbors(std::vector<PeerId> neighbors) { neighbors_ = std::move(neighbors); }
  bool is_neighbor(const PeerId& peer) const;
  // Nothing unless it has a donor, and needs more than results.
  std::optional<std::uint32_t> pieces_downloaded() const;
  void hear_of_neighbor(std::uint32_t pieces, bool wins_tie, Time now);
  std::vector<std::pair<PeerId, ReplicaQuestion>> questions(Duration round_trip, Time now);
  void answered(const PeerId& donor, const ReplicaQuestion& question, ByteView answer);
  // The same for the answer of another late peer. False, and to no effect, unless it has values.
  bool passed_on(const PeerId& donor, const ReplicaQuestion& question, ByteView answer);
  // For other late peers. Nothing until it has come.
  std::optional<PieceUpdate> piece(std::uint32_t index) const;

  // Whether it would be a loss to give up without one.
  bool waits_for_donor(Time now) const;
  bool has_donor() const { return !donors_.empty(); }
  // So little is left that this peer can listen to the members meanwhile.
  bool is_near() const;
  // For so long at most.
  Duration longest_wait(Duration round_trip) const;
  // The members make results faster than they come here.
  bool is_too_slow(Duration round_trip, Time now) const;
  // In the members' local steps: how long one period's results take at the rate so far.
  double steps_for_results(Time now) const;
  // From now on the members are asked to leave half of that rate for the missing pieces.
  void ask_for_longer_period() { asks_for_longer_period_ = true; }
  // Later results come in another way, so it follows the donors no further than it must.
  void stop_at(std::uint64_t step) { goal_ = step; }
  // The step that all pieces have, if it is the newest one that it follows.
  std::optional<std::uint64_t> step() const;
  // Requires: step().
  RunState take();
  DownloadProgress progress(Time now) const;
  // Of the parameters that have come whole, and not as results.
  std::uint64_t bytes_of_weights() const { return bytes_of_weights_; }

 private:
  struct Piece {
    std::optional<std::uint64_t> step;
    bool is_in_base = false;
    std::size_t expected = 0;  // bytes of the answer that is awaited
    PeerId asked{};
  };

  bool needs_only_results() const;
  bool has_donor_in_site() const;
  bool waits_for_neighbor(Time now) const { return now < waits_until_ && !has_donor_in_site(); }
  bool is_better_merged(const ReplicaHead& head) const;
  double usual_crowd() const { return heads_ > 0 ? crowds_ / heads_ : 1; }
  bool has_received_too_much() const;
  double time_of_results(Time now) const;
  void release(Piece& piece);
  void pass_over_silent_donors(Time now);
  void begin(const ReplicaHead& head, Time now);
  void compare_base(const ReplicaHead& head);
  std::uint64_t periods_behind(std::size_t piece, std::uint64_t step) const;
  std::vector<std::uint32_t> wanted() const;
  std::optional<PeerId> donor_for(std::uint32_t piece);

  const ReplicaLayout& layout_;
  Start start_;
  std::vector<Piece> pieces_;
  SharedDraft values_;
  std::map<PeerId, Range> donors_;  // and the steps from and to which their logs lead
  std::vector<PeerId> neighbors_;
  Time waits_until_ = Time::min();
  Time seeks_log_until_ = Time::min();  // for a donor whose results lead on from the base
  std::map<PeerId, std::size_t> awaited_from_;
  std::map<PeerId, Time> heard_;
  std::size_t awaited_ = 0;  // bytes
  ReplicaHead newest_;
  std::optional<std::uint64_t> goal_;
  std::optional<Time> began_;  // plus the time without a donor, which says nothing of the link
  std::uint64_t received_ = 0;
  std::uint64_t bytes_of_weights_ = 0;
  double crowds_ = 0;  // the sum of the replays that the donors have served at once, by each head
  double heads_ = 0;
  bool asks_for_longer_period_ = false;
  bool has_common_base_ = false;
  bool can_merge_ = false;  // as its first donor has said
};

}  // namespace moshpit
