// The life of a run on one machine: whether it starts, joins or resumes the run, and when it saves.
//
//   checkpoint = checkpoint_to_continue(invite, folder);
//   course = decide({wanted, steps, invite, &checkpoint});
//   peer = enter(course, {options});
//   fit_checkpoint(checkpoint, peer, steps, folder);
//   trainer = Trainer::resume(peer, model, checkpoint);
//
// After an error with ErrorCause::rolled_back or checkpoint_fetched, from any of these or from
// Trainer::finish(), destroy the trainer and the peer, reset the optimizer, and begin again at the
// first line.
#pragma once

#include <cstdint>
#include <optional>
#include <stop_token>
#include <string>
#include <vector>

#include "moshpit/checkpoint.hpp"
#include "moshpit/invite.hpp"
#include "moshpit/meeting.hpp"
#include "moshpit/peer.hpp"
#include "moshpit/result.hpp"

namespace moshpit {

struct Circumstances {
  RunPlan wanted;  // or that of the live run
  // What was passed to steps_for(), if the run may end within a period. Otherwise 0.
  std::uint64_t optimizer_steps = 0;
  std::optional<Invite> invite{};
  const Checkpoint* checkpoint = nullptr;    // this machine's newest
  std::optional<std::uint64_t> live_step{};  // of the run, once this machine is in it
};

struct Course {
  enum class Action : std::uint8_t {
    start,     // Peer::start_run(), from the checkpoint if there is one
    meet,      // meet() with the plan and the step: the machines agree on who starts
    join,      // the live run, whose plan counts
    finished,  // the checkpoint has all the steps that are wanted
  };
  Action action = Action::start;
  RunPlan plan;
  std::uint64_t step = 0;  // of the checkpoint, as this plan counts
  bool overtakes = true;   // for Arrival
  std::string reason{};    // one line for the log, with all that changes
  bool has_changes = false;
  std::optional<Invite> invite{};
  std::uint64_t rollback = 0;    // that the checkpoint follows, for Arrival
  std::uint64_t saved_step = 0;  // of the checkpoint, as its file counts
};

// What a machine brings to enter().
struct Entry {
  PeerOptions options{};
  // If the plan's mode is only a default: the plan in the other mode that default_mode() can give.
  // A run that has this one is joined too.
  std::optional<RunPlan> other_default{};
  std::vector<std::string> adopted_settings{};  // as in Arrival
  std::string model{};                          // likewise, for a run whose plan counts
  WhileWaiting while_waiting{};
};

// The mode of a new run for a script that names none. It is auto, unless the invite may belong to a
// run of release 0.2.0, whose checkpoint a machine could bring later.
TrainingMode default_mode(const std::optional<Invite>& invite);
// Sets the default mode of a pre-made invite.
void mark_for_auto_mode(Invite& invite);

// As load_newest_checkpoint(), but it follows the rollbacks of the run's owner: it moves earlier
// checkpoints into a subfolder, and takes the rollback's own if the folder has no later one. The
// folder may be empty or missing, which gives ErrorCause::no_checkpoint. If the checkpoint is the
// run's last, it first asks the meeting points for newer orders, which can take some seconds.
// It also takes what enter() has fetched from a helper.
Result<LoadedCheckpoint> checkpoint_to_continue(const std::optional<Invite>& invite,
                                                const std::string& folder);
Result<LoadedCheckpoint> checkpoint_to_continue(const std::optional<Invite>& invite,
                                                const std::string& folder, Loading loading);

// Downloads the live run's shared model, as an observer. It has no optimizer state that the peers
// do not share. Errors: those of meet() and Peer::download_state().
Result<Checkpoint> fetch_checkpoint(const Invite& invite, const BandwidthLimit& bandwidth = {},
                                    const std::stop_token& stop = {});

// Pure. A stopped run may change everything but its model and its mode. Errors: incompatible, and
// ErrorCause::checkpoint_ahead.
Result<Course> decide(const Circumstances& circumstances);

// Starts, meets or joins the run, as the course says. The peer of a finished run ignores the
// options, because nobody needs to reach it. Errors: as Peer::start_run() and meet().
Result<Peer> enter(const Course& course, const Entry& entry);

// Converts the checkpoint to the plan of the peer's run. If that lowers its step, it replaces the
// files of greater steps in `folder`, unless that is empty. Errors: as decide(), and io.
Result<void> fit_checkpoint(Checkpoint& checkpoint, const Peer& peer, std::uint64_t optimizer_steps,
                            const std::string& folder);

// The inverse of steps_for(): the optimizer steps behind so many averaging steps.
std::uint64_t optimizer_steps_at(const RunPlan& plan, std::uint64_t step);

// The invite in `file`, or else in the file $MOSHPIT_INVITE_FILE, or else in $MOSHPIT_INVITE.
Result<std::optional<Invite>> find_invite(const std::string& file = "");

// When the next checkpoint is due. Pure; times count from the beginning of training.
class CheckpointPolicy {
 public:
  // By default a minute, or as long as keeps checkpoints below 2 % of the training thread's time.
  explicit CheckpointPolicy(std::optional<Duration> interval = {});

  bool is_due(Duration now) const { return !is_saving_ && now >= ended_ + pause(); }
  // `stalled`: for how long training stood still.
  void save_began(Duration stalled);
  // Also if it has failed, or another peer has saved instead.
  void save_ended(Duration now);

 private:
  Duration pause() const;

  std::optional<Duration> interval_;
  Duration stalled_{0};
  Duration ended_{0};
  bool is_saving_ = false;
};

}  // namespace moshpit
