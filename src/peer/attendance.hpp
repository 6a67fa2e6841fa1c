// Attendance: keeps a peer of an auto run out of the rounds while it would hold them up. One that
// is behind catches up first, and one whose link is too slow becomes a follower
// (docs/internals/rejoining.md). One thread: the loop's.
#pragma once

#include <cstdint>
#include <optional>

#include "average/admission.hpp"
#include "average/averager.hpp"
#include "average/slow_members.hpp"
#include "peer/footing.hpp"
#include "peer/member_progress.hpp"
#include "transfer/follower.hpp"
#include "transfer/replayer.hpp"
#include "transfer/replica_server.hpp"

namespace moshpit {

class Attendance {
 public:
  Attendance(Network& network, const RunPlan& plan, Averager& averager, MemberProgress& progress);

  // The Trainer's state, after each step and after each load.
  void note(const RunState& replica);
  // For a peer that starts. The review has no run_state if no member can give one in this way.
  Task<Review> join(RunState own);

  // What becomes of a step instead of its rounds. If nothing, the caller makes them, and then calls
  // leave_rounds().
  Task<std::optional<StepOutcome>> divert(StepRequest request);
  void leave_rounds();
  void step_ended(const StepReport& report, Admission& admission, Review& review);

  std::optional<DownloadProgress> download_progress() const;
  // Whether a peer outside the rounds may be about to ask for the run's final state.
  bool expects_late_peer() const;

 private:
  Time now() const { return network_.loop().now(); }
  bool is_ending() const;
  bool sets_the_pace() const { return slow_members_.sets_the_pace() && now() >= stays_until_; }
  void tell_late_members(const RoundReport& round, bool is_narrowest, const Costs& costs);
  bool needs_detour(const StepRequest& request) const;
  Task<std::optional<StepOutcome>> detour(StepRequest request);
  Task<std::optional<RunState>> return_to_run();
  Task<std::optional<RunState>> replay();
  Task<bool> keep_donor(Replayer& replayer);
  Task<bool> come_near(Replayer& replayer);
  Task<bool> draw_level(Replayer& replayer);
  Task<std::optional<RunState>> begin_to_follow();
  Task<std::optional<StepOutcome>> follow(Follower& follower, StepRequest request);
  void stand_aside();
  void close();
  Review conclude(std::optional<RunState> state);

  Network& network_;
  Averager& averager_;
  MemberProgress& progress_;
  ReplicaLayout layout_;
  ReplicaServer server_;
  Footing footing_;
  SlowMembers slow_members_;
  std::optional<Replayer> replayer_;
  std::optional<Follower> follower_;
  std::optional<DownloadProgress> downloaded_;
  bool is_aside_ = false;
  bool is_too_slow_ = false;
  bool is_on_detour_ = false;
  bool has_brought_state_ = false;  // the latest step
  std::uint32_t unproven_ = 0;      // fragments that no group has compared since a step went wrong
  std::uint32_t under_way_ = 0;     // steps, in rounds or not
  Event idle_;
  Time stays_until_{};    // in the rounds, because there was no other way
  Time follows_until_{};  // at least
  Duration following_{0};
  Time latest_closing_step_{};
};

}  // namespace moshpit
