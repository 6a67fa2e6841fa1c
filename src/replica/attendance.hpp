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
// AttendanceDriver does what on() returns, and reports the outcome as the next event.
#pragma once

#include <cstdint>
#include <optional>
#include <variant>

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
  // The first step whose replica may not have been the members'. Nothing while it is proven.
  std::optional<std::uint64_t> unproven_from() const { return unproven_from_; }

  // --- the way of a step ---

  struct StepAsked {
    std::uint64_t number = 0;  // if it began now, and no other step were under way
    bool is_periodic = true;   // false for the closing steps, which always go to the rounds
    bool overlaps = false;     // it was prepared before the previous step's outcome was known
    Duration cycle{0};         // of a follower: as in Follower
    Duration period{0};        // likewise
    bool is_worth_it = false;  // its site adds more than the members lose by a period of that cycle
  };
  // The peer starts, with a replica of that much work. No StepLeft follows.
  struct Started {
    double work = 0;
    bool is_linked = true;  // to any peer that trains
  };
  enum class Pace : std::uint8_t { sufficient, needs_longer_period, hopeless };
  // The fields without a comment are as in Replay.
  struct Replayed {
    bool has_donor = true;
    bool waits_for_donor = false;
    Duration sought{0};  // the time that the search for a donor has taken
    Pace pace = Pace::sufficient;
    bool is_near = false;
    Duration longest_wait{0};
    std::optional<std::uint64_t> step{};
    std::optional<std::uint64_t> goal{};  // the members send this listener the results after it
  };
  struct SponsorSought {
    bool is_found = false;
  };
  struct StateFetched {
    bool is_here = false;
  };
  struct Exchanged {
    bool has_succeeded = false;
  };
  struct StepLeft {};
  using Event =
      std::variant<StepAsked, Started, Replayed, SponsorSought, StateFetched, Exchanged, StepLeft>;

  enum class Next : std::uint8_t {
    // A detour goes on, and the next event is:
    replay,        // Replayed
    listen,        // Replayed, as a listener
    seek_sponsor,  // SponsorSought
    fetch_state,   // StateFetched
    exchange,      // Exchanged
    // The step ends, and StepLeft follows:
    rounds,
    take_replay,  // with the replay's state
    report,       // with what the detour has brought, if anything
    // No event follows:
    back,            // to the caller, who prepares the step anew
    back_when_idle,  // the same, once no step is under way
  };
  struct Actions {
    Next next = Next::back;
    bool waits = false;         // first, for the replay's next answer
    bool stands_aside = false;  // first: it leaves the fleet, and stops serving
    bool asks_for_longer_period = false;
  };
  Actions on(const Event& event, const Moment& moment);
  bool is_idle() const { return under_way_ == 0; }

  // --- a member ---

  struct Duties {
    bool shares_result = false;  // with most members, so others may replay it
    bool serves = false;         // its replica, to peers outside the rounds
    bool keeps_follower = false;
  };
  // `differs`: the group has found this replica behind or ahead of its own.
  Duties step_ended(const StepReport& report, bool differs, const Moment& moment);
  void closing_step_ended(Time now) { latest_closing_step_ = now; }
  // The Trainer's replica. Returns whether it is a member's, from which others can catch up.
  bool note(const RunState& replica, const Moment& moment);
  // Whether a peer outside the rounds may still ask for the run's final state.
  bool expects_late_peer(Time now) const;

  // --- a follower ---

  // Its steps do not run ahead of the members'. Without a link, the exchange is to fail instead.
  static bool skips_exchange(std::uint64_t step, bool is_linked, const Moment& moment) {
    return moment.newest_step < step && is_linked;
  }
  Duration shortest_exchange(Duration period) const;

 private:
  enum class Phase : std::uint8_t {
    none,
    replaying,
    listening,
    seeking_sponsor,
    brought_state,  // it is over, but the caller has not prepared a step from that state yet
  };
  struct Detour {
    Phase phase = Phase::none;
    bool is_start = false;
    Time links_by{};  // until then, a donor may yet connect
    std::optional<Time> lacks_donor_since{};
    std::optional<std::uint64_t> first_goal{};
    Time near_since{};  // plus the time without a donor, which says nothing about the link
    Duration longest_wait{0};
    bool was_level = false;  // so its link is fast enough, and only the members did not wait
    int sponsors_asked = 0;
  };

  bool is_ending(const Moment& moment) const;
  bool must_stay(Time now) const { return now < stays_until_; }
  bool needs_detour(const StepAsked& step, const Moment& moment) const;
  Actions take(const StepAsked& step, const Moment& moment);
  Actions take(const Started& start, const Moment& moment);
  Actions take(const Replayed& replay, const Moment& moment);
  Actions take(const SponsorSought& sponsor, const Moment& moment);
  Actions take(const StateFetched& state, const Moment& moment);
  Actions take(const Exchanged& exchange, const Moment& moment);
  Actions take(const StepLeft& step, const Moment& moment);
  Actions begin_detour(const Moment& moment, bool is_start = false);
  Actions come_near(const Replayed& replay, const Moment& moment);
  Actions draw_level(const Replayed& replay, const Moment& moment);
  Actions fall_behind(const Moment& moment);
  Actions seek_sponsor(const Moment& moment);
  Actions end_with_state(Next next, const Moment& moment);
  Actions end_without_state(const Moment& moment);

  std::uint32_t fragments_;
  std::uint64_t last_step_;  // 0: the run has no end
  State state_ = State::member;
  Detour detour_;
  Footing footing_;
  std::optional<std::uint64_t> unproven_from_;
  std::uint32_t under_way_ = 0;  // steps, in the rounds or on a detour
  std::uint32_t unproven_ = 0;   // fragments that no group has compared since a step went wrong
  Time stays_until_{};           // in the rounds, because there was no other way
  Time trusts_answers_until_{};  // that no member has a replay for it
  Time follows_since_{};
  Duration follows_for_{0};  // at least
  Time latest_closing_step_{};
};

}  // namespace moshpit
