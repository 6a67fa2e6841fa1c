// Pre-made invites: an invite that exists before its run, so that every machine can be started with
// the same command, in any order and after any restart. Its addresses are meeting points: whichever
// peer listens at one tells the others whether there is a run, and who starts it if there is none.
// All functions may be called from any thread.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "moshpit/invite.hpp"
#include "moshpit/peer.hpp"
#include "moshpit/result.hpp"
#include "moshpit/run_plan.hpp"
#include "moshpit/time.hpp"

namespace moshpit {

// An invite with a fresh secret and one to five meeting points, each HOST:PORT. Its text begins
// with "moshpit2:", or "moshpit4:" once it has a default mode. Error: invalid_argument.
Result<Invite> new_invite(const std::vector<std::string>& meeting_points);

bool is_premade(const Invite& invite);

// What a peer brings to meet().
struct Arrival {
  // With a plan, the peer may start the run, and refuses a run that has another plan. The plans may
  // differ in members_to_begin and the first size of an adaptive grid. Trainer compares the models.
  std::optional<RunPlan> plan{};
  // Names in plan.settings, whose lines are "NAME = VALUE", for which any value of the run will do.
  std::vector<std::string> adopted_settings{};
  // The step of the peer's newest checkpoint, which it must pass to Trainer::resume(). If the run
  // is behind that step, it continues from there. Only for pre-made invites.
  std::uint64_t checkpoint_step = 0;
  std::string model{};  // as for Peer::join_run()
  std::uint64_t elements = 0;
  // Default: none with a pre-made invite. Any other invite gets 60 s, as its run may be over.
  std::optional<Duration> timeout{};
  // If false, checkpoint_step only decides who starts the run, and never moves a live one forward.
  bool overtakes = true;
  std::uint64_t rollback = 0;  // that the checkpoint follows: Course::rollback
  // Set by enter(): the checkpoint's step in its file, or 0. If there is no run and a helper keeps
  // a later checkpoint, meet() fetches that and ends with ErrorCause::checkpoint_fetched.
  std::optional<std::uint64_t> saved_step{};
};

// Called on the thread of meet(), several times a second with a pre-made invite, and otherwise
// between attempts of up to 15 s. `news` says what the peer waits for, and is empty if that has not
// changed. Return false to give up.
using WhileWaiting = std::function<bool(const std::string& news)>;

// Joins the run of any invite, and keeps trying while nobody answers. With a pre-made invite and a
// plan, it starts the run if there is none and no other peer has a newer checkpoint. Unless the
// options say where to listen, it takes a meeting point's port if one is free. Errors:
// incompatible, with the difference between the plans; ErrorCause::run_complete; cancelled; and
// those of Peer::join_run().
Result<Peer> meet(const Invite& invite, const Arrival& arrival, const PeerOptions& options,
                  const WhileWaiting& while_waiting = {});

// The plan with which a peer that wants `own` continues from a checkpoint. It has the checkpoint's
// tensors, and all else from `own`; see also lifecycle.hpp. Error: incompatible.
Result<RunPlan> plan_to_resume(const RunPlan& of_checkpoint, const RunPlan& own);

}  // namespace moshpit
