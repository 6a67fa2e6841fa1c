#include "train/training_peer.hpp"

#include <algorithm>
#include <utility>

#include "base/assert.hpp"
#include "loop/real_loop.hpp"
#include "peer/bell.hpp"
#include "train/checkpoint_notes.hpp"
#include "train/offered_copy.hpp"
#include "train/state_download.hpp"
#include "train/step_effect.hpp"

namespace moshpit {
namespace {

// Whoever has made its local steps calls the others to the last averaging step and waits this long
// for them: a local step of a slow device, and the rounds that it is in.
constexpr Duration meeting_takes = std::chrono::seconds(60);

// Who has the state of a run that is over may leave at any moment, and is given up when nothing
// comes for so long.
constexpr Duration final_state_takes = std::chrono::seconds(10);

// States that this peer has for itself, which no step had to settle, are to take a twentieth of the
// time at most: that of this thread to copy them, and that of another one to hash them.
constexpr int offering_pause = 20;
constexpr double elements_hashed_a_second = 1e8;

}  // namespace

void TrainingPeer::start(const Checkpoint* checkpoint, Duration timeout) {
  if (checkpoint != nullptr) return resume(*checkpoint, timeout);
  take_up(timeout, peer_.started_the_run() ? std::optional(peer_.snapshot().step) : std::nullopt);
}

// Before the first averaging step too: all begin with the parameters of the peer that started the
// run, whatever their own were. Where they are the same, nothing travels but their digests.
// `own_step`: what this peer has is the run's, as of this step, so that it counts even if others
// have begun without it, and have nothing to give.
void TrainingPeer::take_up(Duration timeout, std::optional<std::uint64_t> own_step) {
  using Standing = SharedState::Standing;
  const std::uint64_t step = peer_.snapshot().step;
  const bool nobody_went_on = peer_.newest_step() == step;
  if (peer_.started_the_run() && nobody_went_on) return offer_own(step);
  if (catch_up(own_step.value_or(0))) return;
  Result<RunState> downloaded = download(timeout);
  const bool at_first = peer_.newest_step() == 0;  // the others may have begun meanwhile
  if (!downloaded) {
    const Standing late = own_step ? Standing::behind : Standing::newcomer;
    training_.load_state(training_.state(), own_step.value_or(step),
                         at_first ? Standing::level : late, training_.work());
    if (at_first) offer_own(0);
    return;
  }
  // The others may have paused since before this peer's checkpoint.
  if (own_step && downloaded->work < training_.work()) return offer_own(*own_step);
  adopt(*std::move(downloaded));
}

// False if no group is averaging in auto mode, and a plain download is as good.
bool TrainingPeer::catch_up(std::uint64_t own_step) {
  if (peer_.plan().mode != TrainingMode::automatic || peer_.plan().fragments == 1) return false;
  const Review review = peer_.catch_up(training_.run_state(own_step, training_.state_to_offer()));
  training_.set_outside(review.is_outside);
  if (review.run_state) adopt(*review.run_state);
  if (!review.run_state && review.is_outside) await_the_end();
  return review.run_state.has_value();
}

void TrainingPeer::adopt(RunState downloaded) {
  attachments_.load_from_end_of(downloaded.values);
  training_.take_up(downloaded);
  if (peer_.plan().fragments == 1) {
    downloaded.values = moved_to_offer(std::move(downloaded.values));
    return offer(std::move(downloaded));
  }
  downloaded.values = {};  // before the fragments are offered, which may be copies
  offer_own(downloaded.step);
}

// Whose download outlasts the run has a state of before its end, and the others have the last one.
// While they still give two earlier ones, they do not offer that yet (transfer/donor.cpp).
Result<RunState> TrainingPeer::download(Duration timeout) {
  const std::span<const float> attached = attachments_.read();
  const auto write = [&](std::span<float> own) {
    auto next = own.begin();
    training_.read_state([&](auto values) { next = std::ranges::copy(values, next).out; });
    std::ranges::copy(attached, next);
  };
  Result<RunState> state = download_while_it_comes(
      peer_, timeout, Values::written(peer_.plan().elements + attached.size(), {}, write));
  const std::uint64_t last = peer_.plan().steps;
  while (state && last > 0 && peer_.newest_step() >= last && !training_.is_final(*state)) {
    Result<RunState> newer = download_while_it_comes(peer_, timeout, state->values);
    if (!newer || newer->step <= state->step) break;
    state = std::move(newer);
  }
  return state;
}

// On a slow link, the download of an earlier state would take long and be of no use.
void TrainingPeer::await_the_end() {
  const Time deadline = RealLoop::now() + 2 * meeting_takes;
  while (!training_.is_final_state_offered(run()) && RealLoop::now() < deadline) {
    if (peer_.has_left() || peer_.snapshot().connected.empty()) return;
    peer_.step_bell().wait_for(std::chrono::milliseconds(20));
  }
}

// Its last batch outlasted the run.
void TrainingPeer::take_up_the_end() {
  Result<RunState> state = download(final_state_takes);
  if (!state || !training_.is_final(*state)) return;
  adopt(*std::move(state));
}

// The run may have gone on without this peer: then what others have is worth more.
void TrainingPeer::resume(const Checkpoint& checkpoint, Duration timeout) {
  if (attachments_.size() > 0) {
    attachments_.load_from_end_of(checkpoint.values_of(attachments_section));
  }
  load_state(checkpoint, training_);
  if (peer_.newest_step() > checkpoint.step) return take_up(timeout, checkpoint.step);
  training_.continue_period(partial_period_in(checkpoint), local_parameters_in(checkpoint));
  unmap_spilled(checkpoint);
  if (peer_.plan().fragments > 1) return offer_own(checkpoint.step);
  const std::span<const float> state = checkpoint.values_of(state_section);
  offer_own(checkpoint.step, {SpillFile::copy(state.size(), stream_of(state))});
}

std::uint64_t TrainingPeer::checkpoint_step() const {
  const std::uint64_t last = peer_.plan().steps;
  return last > 0 ? std::min(training_.step_of_state(), last) : training_.step_of_state();
}

RunSeen TrainingPeer::run() const {
  const bool collective = peer_.plan().mode == TrainingMode::collective;
  return {std::max(peer_.newest_step(), run_is_at_), collective && peer_.run_progress().reached,
          RealLoop::since_boot()};
}

std::optional<StepHandle> TrainingPeer::begin_step(StepRequest request) {
  if (!training_.has_failed()) return peer_.average(std::move(request));
  training_.abandon();
  return std::nullopt;
}

Result<StepReport> TrainingPeer::settle(Result<StepOutcome> outcome) {
  if (!outcome) {
    training_.abandon();
    return outcome.error();
  }
  StepReport report = outcome->report;
  training_.settle(*std::move(outcome));
  step_settled(report);
  return report;
}

void TrainingPeer::step_settled(const StepReport& report) {
  if (report.rounds.empty()) run_is_at_ = std::max(run_is_at_, report.step);
  offer_settled(report);
}

// What a step of the state settled is held by several donors, byte for byte. Between two of them a
// newcomer is better off with what one peer has now, if it is level: whoever begins from old
// parameters has the wrong gradients. So is it where there is only one. Fragments are offered
// after each step, which lets go of their previous values.
void TrainingPeer::offer_settled(const StepReport& report) {
  auto settled = training_.take_settled();
  const bool due = peer_.plan().fragments > 1 || RealLoop::now() >= offer_again_;
  is_behind_ = !due && (!settled || met_nobody(report));
  if (is_behind_) return;
  if (training_.is_final({report.step, {}}) && !training_.has_final_state()) return;
  if (!settled && training_.standing() != SharedState::Standing::level) return;
  // In auto mode, a peer makes a step after a gap only if no member has what it may lack.
  const bool may_lack = peer_.plan().mode != TrainingMode::automatic;
  if (may_lack && training_.step_of_state() < training_.steps_begun()) return;
  const Time began = RealLoop::now();
  if (settled) {
    // Moshpit SGD settles a state in every step, which is too often for a disk.
    const bool is_rare = peer_.plan().mode != TrainingMode::moshpit_sgd;
    offer_own(training_.steps_begun(), {is_rare ? moved_to_offer(*std::move(settled)) : *settled});
  } else {
    offer_own(training_.steps_begun());
  }
  const Time now = RealLoop::now();
  const auto elements = static_cast<double>(peer_.plan().elements);
  const Duration hashing = from_seconds(elements / elements_hashed_a_second);
  offer_again_ = now + offering_pause * (now - began + hashing);
}

void TrainingPeer::offer_own(std::uint64_t step) {
  if (peer_.plan().fragments > 1) return offer_own(step, training_.state_to_offer());
  const auto state = [this](const ValueSink& sink) { training_.read_state(sink); };
  offer_own(step, {SpillFile::copy(peer_.plan().elements, state)});
}

void TrainingPeer::offer_own(std::uint64_t step, std::vector<Values> parts) {
  const std::span<const float> attached = attachments_.read();
  parts.emplace_back(std::vector<float>(attached.begin(), attached.end()));
  offer(training_.run_state(step, std::move(parts)));
}

// Who comes when the run is over takes what is offered then for its end. The last steps follow each
// other at once, and hashing that fell behind them would keep a second copy of the state.
void TrainingPeer::offer(RunState state) {
  if (training_.has_failed() || (training_.is_outside() && !training_.has_final_state())) return;
  const bool is_the_end = peer_.plan().steps > 0 && state.step >= peer_.plan().steps;
  const auto offered =
      peer_.offer_state(std::move(state), is_the_end ? Offering::now : Offering::soon);
  MOSHPIT_ASSERT(offered);  // one model is as long as its run says, or there is no trainer
}

Result<StepReport> TrainingPeer::finish() {
  const Error left(ErrorCode::cancelled,
                   "The peer left the run before the last averaging step finished.");
  if (peer_.has_left()) return left;  // in whatever step that was
  if (!training_.is_over(run())) {
    return Error(ErrorCode::invalid_argument,
                 "The run is not over yet, and finish() would end it for all peers: to leave "
                 "early, destroy the trainer and then the peer.");
  }
  StepReport report{training_.steps_begun(), {}, Duration{0}};
  if (training_.can_join_the_closing(run())) {
    Result<StepReport> last = close();
    if (!last) return left;
    report = *std::move(last);
  }
  if (training_.is_outside()) await_the_end();
  if (!training_.has_final_state()) take_up_the_end();
  if (peer_.has_left() && !training_.has_final_state()) return left;
  if (training_.has_final_state()) return report;
  return Error(ErrorCode::unreachable,
               "The run ended without this peer, and no peer that has the final model can be "
               "reached, so this peer's model is out of date. Take the final model from another "
               "peer or from its checkpoint.");
}

Result<StepReport> TrainingPeer::close() {
  StepReport report{training_.steps_begun(), {}, Duration{0}};
  peer_.meet(peer_.plan().steps, meeting_takes);
  while (auto request = training_.begin_closing(run())) {
    std::optional<StepHandle> step = begin_step(*std::move(request));
    if (!step) return Error(ErrorCode::cancelled, "The model could not be read.");
    Result<StepReport> settled = settle(step->wait());
    if (!settled) return settled;
    if (settled->rounds.empty()) continue;  // what to average is chosen anew
    report = *std::move(settled);
  }
  if (is_behind_ && training_.has_final_state()) offer_own(training_.steps_begun());
  return report;
}

}  // namespace moshpit
