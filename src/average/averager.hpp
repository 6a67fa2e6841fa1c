// Averager: this peer's averaging steps. A step is d rounds; a round is: stand under the grid key,
// find a group, take the digit for the next key, average (the paper's algorithm 1). The grid is
// chosen for each step (grid_choice.hpp). One thread: the loop's. One step at a time, except that
// in auto mode (fleet/) several may overlap.
//
// The next key is known as soon as a group stands, so a peer stands under it while it still
// averages: when the next round begins, everybody knows whom to expect.
//
// The step works on a private vector; the caller's tensors are touched by nobody until it is
// settled (promise R6).
//
// Differences from the paper: weights travel with the values; digits are drawn, not slice indices.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "average/claims.hpp"
#include "average/encounters.hpp"
#include "average/grid_choice.hpp"
#include "average/patience.hpp"
#include "average/presence.hpp"
#include "average/reviewer.hpp"
#include "average/step_order.hpp"
#include "average/surveyor.hpp"
#include "directory/directory.hpp"
#include "fleet/fleet_member.hpp"
#include "loop/event.hpp"
#include "loop/task.hpp"
#include "match/grid_key.hpp"
#include "match/matchmaking.hpp"
#include "moshpit/grid.hpp"
#include "moshpit/peer.hpp"
#include "moshpit/report.hpp"
#include "net/network.hpp"
#include "reduce/all_reduce.hpp"
#include "reduce/debt.hpp"

namespace moshpit {

// Sees every round at its two ends: notices for the user, judges in the simulator. Called from the
// loop.
class RoundObserver {
 public:
  virtual ~RoundObserver() = default;
  virtual void round_begins(RoundTime time, const WeightedVector& vector) = 0;
  virtual void round_ended(const RoundReport& report, const WeightedVector& vector) = 0;
};

struct AveragerOptions {
  RunId run;
  Grid grid;                        // on which the run begins
  std::uint32_t largest_group = 0;  // 0: it stays there
  double weight_limit = 1e9;
  Codec state_codec = Codec::fp32;   // of what travels in a step that averages the state,
  Codec change_codec = Codec::fp32;  // and in one that averages changes
  // WeightedVector::tensor_starts of the changes, by fragment.
  std::vector<std::vector<std::size_t>> change_tensor_starts = {};
  // The plan of an auto run, whose peers form one fleet instead of a grid.
  std::optional<RunPlan> fleet = {};
};

class Averager {
 public:
  Averager(Network& network, Directory& directory, AveragerOptions options);

  // Claims a place on the grid for the coming step, and keeps it until that step begins; with
  // `place`, that one.
  void take_place(std::optional<std::uint64_t> place);
  // A newcomer that is not ready yet lets nobody wait for it. False if it has claimed no place.
  bool give_up_place();
  bool is_without_place() const {
    return fleet_ ? !fleet_->is_enrolled() : choice_.is_newcomer() && !choice_.claimed();
  }
  // Until the place is held. False if the deadline came first; the claim goes on.
  Task<bool> placed(Time deadline);
  // Whether it is held at this moment: nobody contests it any more.
  bool is_placed() const { return fleet_ ? fleet_->is_settled() : claims_.is_settled(); }

  bool has_fleet() const { return fleet_.has_value(); }
  // These require auto mode.
  FleetMember& fleet() { return *fleet_; }
  // This peer has got the state of that step without its round.
  void resume_after(std::uint64_t step);

  // Later steps end only after this has gone.
  StepOrder::Entry enter(std::uint64_t step) { return {order_, step}; }
  // Whether the next step could run beside another one, as far as is known.
  bool can_overlap() const { return fleet_ && fleet_->size() > 1; }
  // The newest step, unless this peer has earlier ones of its fleet to apply first.
  std::uint64_t step_to_join() const {
    return fleet_ ? fleet_->step_to_join(clock_, newest_step()) : newest_step();
  }
  Task<> await_step_to_join(std::uint64_t other_than, Time deadline);
  // That it will be if it begins now.
  std::uint64_t coming_step(std::uint64_t at_least) const {
    return std::max({clock_ + 1, step_to_join(), at_least});
  }
  // Runs the next averaging step. Requires: values finite, weight finite and not negative.
  // The reviewer, if any, outlives the task.
  Task<StepOutcome> step(StepRequest request, Reviewer* reviewer = nullptr);
  // Averages a state or the packed work of sides that were apart, in the group of
  // the last round, whose members all ask for that after the step.
  enum class Extra : std::uint8_t { state, merge };
  Task<RoundReport> average_state_in(Group group, WeightedVector& state, Extra what = Extra::state);

  // Steps begun so far by this peer, or learnt on joining: the run's clock.
  std::uint64_t steps_begun() const { return clock_; }
  void learn_clock(std::uint64_t step);
  // The step is over. If this peer had no part in it, it is expected in the one after it; false if
  // it had.
  bool leave_out(std::uint64_t step);
  // Lets everybody hear of the step before this peer begins it.
  void call_to(std::uint64_t step) { matchmaking_.step_begins(step); }
  void expect_end_at(std::uint64_t step) { matchmaking_.expect_end_at(step); }
  // Where a newcomer begins: the one that others may have just begun it can still join.
  std::uint64_t steps_over() const {
    const std::uint64_t newest = newest_step();
    return newest > clock_ ? newest - 1 : clock_;
  }
  // The newest step that anybody is known to have begun, and the wait for one newer than that.
  std::uint64_t newest_step() const { return matchmaking_.newest_step_seen(); }
  // Whether there is a link to somebody who could come to a group: not to those who only watch.
  bool anybody_there() const;
  Task<> await_newer_step(std::uint64_t step, Time deadline) {
    return matchmaking_.await_newer_step(step, deadline);
  }

  Duration for_latecomers() const { return patience_.for_latecomers(); }
  // This peer trains for so long before it looks again whether others have begun a step.
  void works_for(Duration duration) {
    patience_.works_for(duration);
    matchmaking_.comes_at(network_.loop().now() + duration);
  }

  // About how many take part, this one included: by its latest step, if it met anybody there.
  double peers_there() const;
  // Whether the run is small enough to know that nobody in reach has a link to the peer.
  bool is_gone(const PeerId& peer) const { return surveyor_.is_gone(peer); }

  // The grids that count from now on: for newcomers.
  std::vector<Shape> shapes() const { return surveyor_.known(); }
  // From the member that let this peer in, before it takes a place.
  void learn_shapes(const std::vector<Shape>& shapes) { surveyor_.learn(shapes); }
  // The grid of the step under way, or else of the coming one: who only watches begins none, and
  // hears where the others are.
  Grid grid() const {
    const Grid chosen = under_way_ && !fleet_ ? choice_.grid()
                                              : choice_.grid_for(surveyor_.outlook(coming_step(0)));
    return fleet_ ? fleet_grid(fleet_->size() > 1 && under_way_ ? fleet_->size() : chosen.places())
                  : chosen;
  }
  // The grid that all peers agree on, also while they are few enough to form one group instead.
  const Grid& agreed_grid() const {
    return surveyor_.at(under_way_ ? clock_ : coming_step(0))->grid;
  }

  void observe(RoundObserver& observer) { observer_ = &observer; }
  // While a step is under way, and the line of this peer is known: how many bytes a second it
  // carries, which others wait for. Otherwise 0.
  double line_in_use() const { return under_way_ ? all_reduce_.measured_bandwidth() : 0; }
  // What others sent before this peer was ready for it, and is still kept.
  std::size_t early_frames() const { return all_reduce_.early_frames(); }
  std::size_t rounds_kept() const { return all_reduce_.rounds_kept(); }
  std::size_t most_buffered() const { return all_reduce_.most_buffered(); }
  void use_window(std::size_t chunks) { all_reduce_.use_window(chunks); }
  std::size_t early_questions() const { return matchmaking_.early_questions(); }
  std::string explain() const;
  // Empty while a newcomer looks for one.
  std::string place() const;

 private:
  // How vectors of one kind travel, and what that has rounded off.
  struct Travel {
    Codec codec;
    std::map<std::uint32_t, Debt> debts;  // by fragment
    // By fragment, or none.
    std::vector<std::vector<std::size_t>> tensor_starts = {};
  };

  void begin_step(const StepRequest& request);
  Travel& travel_of(Averaged what);
  WeightedVector prepare(StepRequest& request, Travel& travel);
  void take_standpoint(std::uint32_t rounds);
  void end_step();
  Task<> conclude_step(bool is_unhurried);
  void move_to_coming_shape();
  void claim_on_coming_shape();
  void claim(std::optional<std::uint64_t> place);
  GridKey first_key();
  void note_lost(const PeerId& peer, LinkEnd end);
  Task<RoundReport> round(RoundTime time, WeightedVector& vector);
  Task<RoundReport> reduce(std::optional<Group> group, WeightedVector& vector);
  Task<std::optional<Group>> find_group(RoundTime time);
  Task<RoundReport> fleet_round(RoundTime time, WeightedVector& vector,
                                const Submission* submission);
  Task<RoundReport> carry_out(FleetMember::Start start, WeightedVector& vector, Reviewer* reviewer);
  static Grid fleet_grid(std::size_t peers);
  Task<> guide(RoundTime time);
  void suggest_those_present();
  void wait_for_guests(RoundTime time);
  void stand(RoundTime time, const GridKey& key);
  std::uint32_t room() const;
  Duration patience_left(std::uint32_t round) const;
  Duration grace_in(std::uint32_t round) const;
  Duration patience_for_hosts(RoundTime time) const;
  Task<bool> find_host(RoundTime time);
  Task<> tell_when_hosted(Event& over);
  Task<> tell_of_newer_step(Event& over, Time until);
  Search search_for(RoundTime time);
  std::vector<PeerId> those_apart();
  std::optional<GridKey> refuge_after(const Group& group) const;
  bool guests_are_there(RoundTime time) const;
  bool accepts() const { return network_.self().is_host(); }  // connections
  void move_on(RoundTime time, const std::optional<Group>& group);
  void note_group(RoundTime time, const std::optional<Group>& group);
  ShapeBook::Known coming_shape() const { return choice_.shape_for(surveyor_.outlook(clock_ + 1)); }
  // Gives the keys and the group size of the step under way, or of the last one.
  const Grid& key_grid() const { return choice_.shape()->grid; }
  Task<> sit_out_an_outage();

  Network& network_;
  Directory& directory_;
  Surveyor surveyor_;
  GridChoice choice_;
  GridKey key_;
  ClaimBoard claims_;
  std::optional<GridKey> refuge_;  // see ClaimBoard::Stay
  Matchmaking matchmaking_;
  AllReduce all_reduce_;
  std::optional<FleetMember> fleet_;
  Travel states_;
  Travel changes_;
  std::size_t vector_bytes_ = 0;  // on the wire, of the step under way
  std::uint64_t content_ = 0;     // StepRequest::content, as long as it holds
  Patience patience_;
  RoundObserver* observer_ = nullptr;
  Reviewer* reviewer_ = nullptr;  // of the latest step
  std::uint64_t clock_ = 0;
  Time step_began_{};
  Time last_round_began_{};  // its group stood, or was given up
  Duration waited_{0};       // for the groups of this step
  Time host_until_{};        // waits so long for somebody who accepts connections
  bool under_way_ = false;   // the latest step
  StepOrder order_{network_.loop()};
  Encounters encounters_;
  bool apart_in_vain_ = false;          // in the last round (Search::apart), it found no group
  std::unique_ptr<Presence> presence_;  // while this peer looks for its group
};

}  // namespace moshpit
