// Attendance: decides whether a peer of an auto run takes part in the rounds. Pure.
//
// A peer that lacks the members' state, or whose link cannot carry their results, stays out of the
// rounds, and its trouble costs only its own work (docs/internals/rejoining.md).
//
//   member       makes its steps in the rounds, and serves its replica to the peers outside.
//   catching up  is outside, and fetches the members' state: it has missed steps or started late.
//   following    is outside, because its link is too slow. It exchanges the model with a sponsor.
//
// A peer changes its state on a detour, which takes the place of a step's rounds. A detour first
// replays the missed results, and seeks a sponsor if the link is too slow for that. If neither
// works, the peer goes to the rounds as it is, and its group repairs its replica.
// AttendanceDriver does the I/O.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>

#include "moshpit/peer.hpp"
#include "replica/footing.hpp"

namespace moshpit {

class Attendance {
 public:
  enum class State : std::uint8_t { member, catching_up, following };

  // What the peer knows at the time of an event.
  struct Moment {
    Time now{};
    std::uint64_t newest_step = 0;  // that anybody has begun
    bool has_slow_link = false;     // it sets the pace, and is in no site that is worth that
    bool has_company = true;        // a peer that could be in its group is connected
  };

  explicit Attendance(const RunPlan& plan) : fragments_(plan.fragments), last_step_(plan.steps) {}

  State state() const { return state_; }
  const Footing& footing() const { return footing_; }

  // --- steps ---

  struct Step {
    std::uint64_t number = 0;  // if it began now, and no other step were under way
    bool is_periodic = true;   // false for the closing steps, which always go to the rounds
    bool overlaps = false;     // it was prepared before the previous step's outcome was known
  };
  enum class Route : std::uint8_t {
    rounds,          // then call step_left()
    detour,          // then call step_left(), after the rounds if the detour leads there
    back,            // to the caller, who prepares the step anew
    back_when_idle,  // the same, once no step is under way
  };
  Route route(const Step& step, const Moment& moment);
  void step_left() { --under_way_; }
  bool is_idle() const { return under_way_ == 0; }

  // --- a member ---

  struct Duties {
    bool shares_result = false;  // with most members, so others may replay it
    bool serves = false;         // its replica, to peers outside the rounds
    bool keeps_follower = false;
  };
  // `differs`: the group has found this replica behind or ahead of its own.
  Duties step_ended(const StepReport& report, bool differs, const Moment& moment);
  void closing_step_ended(Time now);
  // The Trainer's replica. Returns whether it is a member's, from which others can catch up.
  bool note(const RunState& replica, const Moment& moment);
  // Whether a peer outside the rounds may still ask for the run's final state.
  bool expects_late_peer(Time now) const;

  // --- a detour ---

  struct Arrival {
    bool is_outside = false;   // it follows, or it is to download the run's final state
    bool has_come_in = false;  // it was outside
    bool goes_on = false;      // nothing has changed, so the step goes on to its rounds
  };
  // Whether a peer that starts with this replica makes a detour. If so, joined() ends it.
  bool joins(const RunState& own, const Moment& moment);
  Arrival joined(bool has_state, const Moment& moment);
  void begin_detour(const Moment& moment);
  void stand_aside();
  Arrival end_detour(bool has_state, const Moment& moment);

  // --- its replay ---

  bool is_replaying() const { return detour_.phase == Phase::replaying; }
  bool goes_on_replaying(const Moment& moment) const;
  // `has_begun`: the replay has had a donor.
  void seek_donor(bool has_begun, Time now);
  // After each attempt.
  bool seeks_donor_again(bool has_donor, const Moment& moment);
  // The members make results faster than the replay gets them.
  void fell_behind() { detour_.phase = Phase::seeking_sponsor; }
  // From now on it listens to the members' steps.
  void came_near(Duration longest_wait, Time now);
  // Whether the replay's state is to be taken now. `step`: Replay::step(). `awaited_after`: the
  // last step that the members make without this peer, once they have heard of it.
  bool takes_state(std::optional<std::uint64_t> step, std::optional<std::uint64_t> awaited_after,
                   Time now);

  // --- a follower ---

  // Whether to ask for a sponsor, or for another one.
  bool tries_sponsor(const Moment& moment);
  void began_to_follow(Time now);
  // Whether it gives up its sponsor to catch up. `cycle` and `period`: as in Follower.
  // `is_worth_it`: its site adds more than the members would lose by a period of that cycle.
  bool stops_following(Duration cycle, Duration period, Time now, bool is_worth_it = false);
  // Its steps do not run ahead of the members'. Without a link, the exchange is to fail instead.
  static bool skips_exchange(std::uint64_t step, bool is_linked, const Moment& moment) {
    return moment.newest_step < step && is_linked;
  }
  Duration shortest_exchange(Duration period) const;

 private:
  enum class Phase : std::uint8_t {
    none,
    replaying,
    seeking_sponsor,
    brought_state,  // it is over, but the caller has not prepared a step from that state yet
  };
  struct Detour {
    Phase phase = Phase::none;
    Time seeks_donor_since{};
    Time seeks_donor_until{};
    Time near_since{};  // plus the time without a donor, which says nothing about the link
    Duration longest_wait{0};
    bool was_level = false;  // so its link is fast enough, and only the members did not wait
    int sponsors_asked = 0;
  };

  bool is_ending(const Moment& moment) const;
  bool must_stay(Time now) const { return now < stays_until_; }
  bool needs_detour(const Step& step, const Moment& moment) const;

  std::uint32_t fragments_;
  std::uint64_t last_step_;  // 0: the run has no end
  State state_ = State::member;
  Detour detour_;
  Footing footing_;
  std::uint32_t under_way_ = 0;  // steps, in the rounds or on a detour
  std::uint32_t unproven_ = 0;   // fragments that no group has compared since a step went wrong
  Time stays_until_{};           // in the rounds, because there was no other way
  Time trusts_answers_until_{};  // that no member has a replay for it
  Time follows_since_{};
  Duration follows_for_{0};  // at least
  Time latest_closing_step_{};
};

}  // namespace moshpit
