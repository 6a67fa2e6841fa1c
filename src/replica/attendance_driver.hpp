// AttendanceDriver: does the I/O of an Attendance: it serves a member's replica, replays missed
// steps, and exchanges a follower's model (docs/internals/rejoining.md). One thread: the loop's.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "average/admission.hpp"
#include "average/averager.hpp"
#include "average/site_finder.hpp"
#include "peer/member_progress.hpp"
#include "replica/attendance.hpp"
#include "replica/follower.hpp"
#include "replica/replayer.hpp"
#include "replica/replica_server.hpp"
#include "replica/reunion.hpp"

namespace moshpit {

class AttendanceDriver {
 public:
  AttendanceDriver(Network& network, const RunPlan& plan, Averager& averager,
                   MemberProgress& progress, const Donor& donor, const std::string& site);

  // The Trainer's state, after each step and after each load.
  void note(const RunState& replica);
  // For a peer that starts. The review has no run_state if no member can give one in this way.
  Task<Review> join(RunState own);

  // What becomes of a step instead of its rounds. If nothing, the caller makes them, and then calls
  // leave_rounds().
  Task<std::optional<StepOutcome>> divert(StepRequest request);
  void leave_rounds();
  Reunion::Step step_begins(const StepRequest& request, Admission& admission);
  Reunion& reunion() { return reunion_; }
  void step_ended(const Reunion::Step& step, const StepReport& report, Admission& admission,
                  Review& review);

  std::optional<DownloadProgress> download_progress() const;
  // In its replays and merges.
  std::uint64_t bytes_of_weights() const { return bytes_of_weights_ + reunion_.bytes_of_weights(); }
  // Whether a peer outside the rounds may be about to ask for the run's final state.
  bool expects_late_peer() const;

 private:
  Time now() const { return network_.loop().now(); }
  Attendance::Moment moment() const;
  bool is_site_worth(double period_in_steps) const;
  void give_up_or_slow_down(Replay& replay);
  Attendance::Step step_of(const StepRequest& request) const;
  Task<std::optional<StepOutcome>> detour(StepRequest request);
  Task<std::optional<RunState>> return_to_run();
  Review conclude(Attendance::Arrival arrival, std::optional<RunState> state);
  void stop_serving();
  void stand_aside();
  Task<std::optional<RunState>> replay();
  Task<bool> keep_donor(Replayer& replayer);
  Task<bool> come_near(Replayer& replayer);
  Task<bool> draw_level(Replayer& replayer);
  Task<std::optional<RunState>> begin_to_follow();
  Task<std::optional<StepOutcome>> follow(Follower& follower, StepRequest request);

  Network& network_;
  Averager& averager_;
  MemberProgress& progress_;
  ReplicaLayout layout_;
  Reunion reunion_;
  SiteFinder sites_;
  ReplicaServer server_;
  Attendance attendance_;
  std::optional<Replayer> replayer_;
  std::optional<Follower> follower_;
  std::optional<DownloadProgress> downloaded_;
  std::uint64_t bytes_of_weights_ = 0;
  std::uint64_t position_ = 0;  // this peer's, at its latest request
  Event idle_;                  // set when the last step under way has left
};

}  // namespace moshpit
