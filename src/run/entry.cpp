// Acts on a Course (moshpit/lifecycle.hpp), and chooses the default mode.
#include <utility>

#include "moshpit/lifecycle.hpp"

namespace moshpit {
namespace {

// Of invites of version 2, whose secret release 0.3.0 drew until the run id began like this.
bool has_auto_mark(const Invite& invite) {
  return invite.run.bytes[0] == std::byte{0} && invite.run.bytes[1] == std::byte{0};
}

Result<Peer> meet_others(const Invite& invite, const Course& course, const Entry& entry) {
  Arrival arrival{.plan = course.plan,
                  .adopted_settings = entry.adopted_settings,
                  .checkpoint_step = course.step,
                  .overtakes = course.overtakes,
                  .rollback = course.rollback,
                  .saved_step = course.saved_step};
  auto peer = meet(invite, arrival, entry.options, entry.while_waiting);
  const bool may_differ_in_mode = !peer && peer.error().code() == ErrorCode::incompatible;
  if (!may_differ_in_mode || !entry.other_default || course.step > 0) return peer;
  arrival.plan = entry.other_default;
  auto other = meet(invite, arrival, entry.options, entry.while_waiting);
  return other ? std::move(other) : std::move(peer);
}

}  // namespace

TrainingMode default_mode(const std::optional<Invite>& invite) {
  if (invite && invite->default_mode) return *invite->default_mode;
  const bool may_be_old = invite && is_premade(*invite) && !has_auto_mark(*invite);
  return may_be_old ? TrainingMode::moshpit_sgd : TrainingMode::automatic;
}

void mark_for_auto_mode(Invite& invite) { invite.default_mode = TrainingMode::automatic; }

Result<Peer> enter(const Course& course, const Entry& entry) {
  using Action = Course::Action;
  if (course.action == Action::finished) return Peer::start_run(course.plan, {}, course.step);
  if (course.action == Action::start || !course.invite) {
    return Peer::start_run(course.plan, entry.options, course.step);
  }
  if (course.action == Action::meet) return meet_others(*course.invite, course, entry);
  return meet(*course.invite, {.model = entry.model}, entry.options, entry.while_waiting);
}

}  // namespace moshpit
