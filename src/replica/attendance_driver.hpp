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
#include "peer/step_runner.hpp"
#include "replica/attendance.hpp"
#include "replica/follower.hpp"
#include "replica/replayer.hpp"
#include "replica/replica_server.hpp"
#include "replica/reunion.hpp"

namespace moshpit {

class AttendanceDriver final : private StepRunner::Keeper {
 public:
  AttendanceDriver(Network& network, const RunPlan& plan, Averager& averager,
                   MemberProgress& progress, StepRunner& steps, const Donor& donor,
                   const std::string& site);

  // The Trainer's state, after each step and after each load.
  void note(const RunState& replica);
  // For a peer that starts. The review has no run_state if no member can give one in this way.
  Task<Review> join(RunState own);

  // As Participant::average().
  Task<StepOutcome> average(StepRequest request);
  History& history() { return history_; }
  void state_downloaded() { reunion_.state_downloaded(); }

  std::optional<DownloadProgress> download_progress() const;
  // In its replays.
  std::uint64_t bytes_of_weights() const { return bytes_of_weights_; }
  // Whether a peer outside the rounds may be about to ask for the run's final state.
  bool expects_late_peer() const;

 private:
  using Next = Attendance::Next;
  struct Detour {
    StepRequest request{};  // empty for a peer that starts
    std::optional<RunState> state{};
    std::optional<StepOutcome> outcome{};
  };

  std::vector<StepAnchor> step_begins(const StepRequest& request, Admission& admission) override;
  void merge_begins(std::uint32_t fragment, std::span<StepAnchor> anchors,
                    std::span<const PeerId> members) override {
    history_.name_holders(fragment, anchors, members);
  }
  void step_ended(std::span<const StepAnchor> anchors, const StepReport& report,
                  const Admission& admission, Review& review) override;

  Time now() const { return network_.loop().now(); }
  Attendance::Moment moment() const;
  bool is_site_worth(double period_in_steps) const;
  Attendance::StepAsked step_of(const StepRequest& request) const;
  // Until Attendance says how the step ends.
  Task<Next> drive(Attendance::Event event, Detour& detour);
  Task<Attendance::Event> perform(const Attendance::Actions& actions, Detour& detour);
  Review conclude(std::optional<RunState> state);
  void stop_serving();
  void stand_aside();
  Task<Attendance::Event> replay(Attendance::Actions actions);
  void begin_replay(const StepRequest& request);
  std::optional<RunState> end_replay(bool takes_state);
  Attendance::Pace pace_of(const Replay& replay) const;
  std::optional<std::uint64_t> listen(Replay& replay);
  Task<Attendance::Event> seek_sponsor();
  Task<Attendance::Event> fetch_state(Detour& detour);
  Task<Attendance::Event> exchange(Detour& detour);

  Network& network_;
  Averager& averager_;
  MemberProgress& progress_;
  StepRunner& steps_;
  ReplicaLayout layout_;
  History history_;
  Reunion reunion_;
  SiteFinder sites_;
  ReplicaServer server_;
  Attendance attendance_;
  std::optional<Replayer> replayer_;
  std::optional<Follower> follower_;
  std::optional<DownloadProgress> downloaded_;
  std::uint64_t bytes_of_weights_ = 0;
  Event idle_;  // set when the last step under way has left
};

}  // namespace moshpit
