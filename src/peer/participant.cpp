#include "peer/participant.hpp"

#include <algorithm>
#include <utility>

#include "base/fragments.hpp"
#include "base/hash.hpp"
#include "base/tensor_starts.hpp"

namespace moshpit {
namespace {

using namespace std::chrono_literals;

// Claims on a place come to rest in a second; a newcomer that cannot wait takes the cell that it
// has. Once steps have begun the cells fill and empty at every round anyway, and a newcomer only
// looks around.
constexpr Duration placing_takes = 3s;
constexpr Duration placing_takes_later = 300ms;

// The clock is looked at when it moves; this only bounds one wait.
constexpr Duration clock_wait = 1h;

Error not_in_time(const DownloadProgress& progress) {
  return Error(ErrorCode::unreachable, "Timed out while downloading the run's state. " +
                                           progress.sentence +
                                           " Try again: the download resumes where it stopped.");
}

// In auto mode a whole group may have no weight. Its verdict and its state count all the same.
bool has_missed_the_others(const RunPlan& plan, const StepReport& report) {
  const auto averaged = [&](const RoundReport& round) {
    return round.outcome == RoundOutcome::averaged ||
           (plan.mode == TrainingMode::automatic && round.view.count() > 1);
  };
  return !report.rounds.empty() && std::ranges::none_of(report.rounds, averaged);
}

}  // namespace

Participant::Participant(Loop& loop, Transport& transport, const Credentials& credentials,
                         Membership membership)
    : run_(membership.run),
      network_(loop, transport, credentials, std::move(membership)),
      tunnels_(network_),
      dial_back_(network_),
      directory_(network_),
      donor_(network_, directory_, donors_key()),
      keeps_up_(loop) {
  donor_.pass_on_from([this](PieceQuestion question) { return relay_.piece(question); });
}

void Participant::found(RunPlan plan, std::optional<std::uint64_t> place, std::uint64_t steps_begun,
                        bool observer) {
  become_member(std::move(plan));
  averager_->learn_clock(steps_begun);
  place_ = place;
  if (!observer) averager_->take_place(place_);
  dial_back_.watch();  // nobody is there yet who could be asked
}

void Participant::become_member(RunPlan plan) {
  const bool nothing_but_states = plan.mode == TrainingMode::moshpit_sgd;
  AveragerOptions options{run_, plan.grid, plan.largest_group, plan.weight_limit};
  options.state_codec = nothing_but_states ? plan.codec : plan.state_codec;
  options.change_codec = plan.codec;
  options.change_tensor_starts = tensor_starts_of_changes(plan);
  if (plan.mode == TrainingMode::automatic) options.fleet = plan;
  averager_.emplace(network_, directory_, std::move(options));
  averager_->expect_end_at(plan.steps);
  plan_ = std::move(plan);
  progress_.emplace(network_, directory_, run_, *plan_, *averager_, name_, site_);
  if (plan_->mode == TrainingMode::automatic && plan_->fragments > 1)
    attendance_.emplace(network_, *plan_, *averager_, *progress_, donor_, site_);
  if (attendance_) lend_anchors();
  helper_contacts_.emplace(network_, tunnels_, directory_);
  donor_.offer_plan([this] {
    return PlanAnswer{*plan_, averager_->steps_over(), averager_->shapes()};
  });
  // A late peer merges with the run afterwards, and a slow download would make that harder.
  if (!attendance_) donor_.share_line([this] { return averager_->line_in_use(); });
}

// At the run's end a late peer needs the newest state.
void Participant::lend_anchors() {
  donor_.lend([this](const PeerId& peer) { attendance_->reunion().lend_to(peer); },
              [this] { return plan_->steps == 0 || averager_->newest_step() < plan_->steps; });
}

void Participant::replace_outdated(const Values& part, const Values& copy) {
  donor_.replace(part, copy);
  if (attendance_) attendance_->reunion().replace(part, copy);
}

Task<Result<void>> Participant::join(Application application, Time deadline) {
  Entrance entrance(network_, dial_back_, directory_);
  auto answer = co_await entrance.enter(application, deadline);
  if (!answer) co_return answer.error();
  co_await dial_back_.settle(deadline);
  become_member(answer->plan);
  averager_->learn_clock(answer->clock);
  averager_->learn_shapes(answer->shapes);
  place_ = application.place;
  if (!application.observer) co_await take_place(deadline);
  co_return Result<void>();
}

// Steps may have begun since this peer was told where the run is, or while it downloaded.
Task<> Participant::take_place(Time deadline) {
  averager_->learn_clock(averager_->steps_over());
  averager_->take_place(place_);
  const bool has_one_cell = plan_->mode == TrainingMode::automatic;
  const bool is_contested = averager_->steps_begun() == 0 && !has_one_cell;
  const Time rest = std::min(
      deadline, network_.loop().now() + (is_contested ? placing_takes : placing_takes_later));
  co_await averager_->placed(rest);
}

// While steps go on without it, a newcomer that downloads stands nowhere: its group would wait.
Task<Result<RunState>> Participant::download_state(Time deadline, OwnState* own) {
  const bool stood = averager_->newest_step() > 0 && averager_->give_up_place();
  progress_->turn_to(Activity::downloading,
                     [this] { return download_progress().value_or(DownloadProgress()).sentence; });
  auto state = co_await fetch_state(deadline, own);
  progress_->turn_to(Activity::training);
  if (stood && averager_->is_without_place()) co_await take_place(deadline);
  co_return state;
}

Task<Result<RunState>> Participant::fetch_state(Time deadline, OwnState* own) {
  if (!catch_up_ || catch_up_->is_old()) {
    Download download(network_.loop().now(), plan_->elements + plan_->attachments);
    if (own != nullptr) download.begin_with(std::move(*own));
    catch_up_.emplace(network_, directory_, donors_key(), std::move(download), &relay_);
  }
  const bool complete = co_await catch_up_->run(deadline);
  if (complete) co_return take_state();
  const DownloadProgress progress = catch_up_->download().progress();
  if (progress.bytes_received == 0) catch_up_.reset();  // with its copy of what was here
  co_return not_in_time(progress);
}

Result<RunState> Participant::take_state() {
  model_bytes_received_ += catch_up_->download().progress().bytes_received;
  RunState state = catch_up_->take();
  if (attendance_) attendance_->reunion().state_downloaded();
  averager_->learn_clock(state.step);
  return state;
}

std::optional<Download> Participant::take_unfinished_download() {
  if (!catch_up_ || catch_up_->download().was_taken()) return std::nullopt;
  Download unfinished = std::move(catch_up_->download());
  catch_up_.reset();
  return unfinished;
}

std::optional<DownloadProgress> Participant::download_progress() const {
  if (!catch_up_) return attendance_ ? attendance_->download_progress() : std::nullopt;
  return catch_up_->download().progress();
}

Donor::Leftovers Participant::defer_state(RunState state,
                                          std::function<void(const RunState&)> hash) {
  note_replica(state);
  Donor::Leftovers leftovers = donor_.defer(std::move(state), std::move(hash));
  if (progress_) progress_->note_state(donor_.newest());
  return leftovers;
}

std::vector<HashedState> Participant::offer_state(std::uint64_t step, HashedState state,
                                                  double work, std::uint64_t position) {
  std::vector<HashedState> unneeded = donor_.offer(step, std::move(state), work, position);
  if (progress_) progress_->note_state(donor_.newest());
  return unneeded;
}

Task<Review> Participant::catch_up(RunState own) {
  if (!attendance_ || averager_->newest_step() == 0) co_return Review();
  auto review = co_await attendance_->join(std::move(own));
  co_return review;
}

Task<StepOutcome> Participant::average(StepRequest request) {
  if (attendance_) {
    auto instead = co_await attendance_->divert(request);
    if (instead) co_return *std::move(instead);
  }
  auto outcome = co_await average_in_rounds(std::move(request));
  if (attendance_) attendance_->leave_rounds();
  co_return outcome;
}

Task<StepOutcome> Participant::average_in_rounds(StepRequest request) {
  const bool next = request.step == 0;
  if (next && keeps_up_.running() == 0) {
    most_left_out_ *= 2;  // it had not stopped: it averages that seldom
    keeps_up_.spawn(keep_up());
  }
  const bool may_be_late = next || (!request.unhurried && averager_->newest_step() >= request.step);
  StepRequest again = request;
  again.values = {};  // come back with the outcome
  again.content = 0;
  again.step = 0;
  auto outcome = co_await average_once(std::move(request));
  if (!may_be_late || !has_missed_the_others(*plan_, outcome.report)) co_return outcome;
  // Who names a step trains beside it, comes late by nature, and must not call the others to the
  // next one: it is there when they begin.
  if (attendance_ && !next) co_return outcome;
  if (!next) co_await await_next_step(outcome.report.step);
  const std::uint64_t newest = averager_->newest_step();
  const bool is_called = !next && is_last(newest);
  if (averager_->steps_begun() > outcome.report.step) co_return outcome;  // beside this one
  if (newest <= outcome.report.step || is_called) co_return outcome;
  again.values = std::move(outcome.values);
  auto with_the_others = co_await average_once(std::move(again));
  co_return with_the_others;
}

// To the last step of the run all who train are called.
bool Participant::is_last(std::uint64_t step) const {
  return plan_->steps > 0 && step >= plan_->steps;
}

Task<> Participant::await_next_step(std::uint64_t step) {
  if (is_last(step + 1) || !averager_->anybody_there()) co_return;
  const Time until = network_.loop().now() + averager_->for_latecomers();
  co_await averager_->await_newer_step(step, until);
}

// Who averages now and then, and leaves out a step that others make, would come to a step that is
// over the next time, and so on for ever. Ends when this peer seems to have stopped.
Task<> Participant::keep_up() {
  Loop& loop = network_.loop();
  int left_out = 0;
  while (left_out < most_left_out_) {
    const std::uint64_t begun = averager_->steps_begun();
    const Time later = loop.now() + clock_wait;
    co_await averager_->await_newer_step(begun, later);
    const std::uint64_t newest = averager_->newest_step();
    if (newest <= begun) continue;
    const Time over = loop.now() + Patience::first_round_waits();
    co_await averager_->await_newer_step(newest, over);
    left_out = averager_->leave_out(newest) ? left_out + 1 : 0;
  }
}

Task<StepOutcome> Participant::average_once(StepRequest request) {
  if (request.rounds == 0) request.rounds = plan_->rounds;
  request.step = averager_->coming_step(request.step);
  if (averaged_at(*plan_, request.step) != request.what ||
      fragment_at(*plan_, request.step) != request.fragment) {
    StepOutcome elsewhere;
    elsewhere.report.step = request.step;
    co_return elsewhere;
  }
  progress_->hand_over();
  Task<StepOutcome> step = request.submission ? average_reviewed(std::move(request))
                                              : averager_->step(std::move(request));
  progress_->turn_to(Activity::averaging, [this] { return averager_->explain(); });
  auto outcome = co_await step;
  progress_->turn_to(Activity::training);
  progress_->step_ended(outcome);
  for (const RoundReport& round : outcome.report.rounds) {
    for (const PeerId& member : round.members) donor_.is_level(member);
  }
  // Where nobody works beside an averaging step, work begins again now.
  if (plan_->overlap == 0) progress_->hand_over();
  co_return outcome;
}

Task<StepOutcome> Participant::average_reviewed(StepRequest request) {
  const StepOrder::Entry entry = averager_->enter(request.step);
  Admission admission(request, plan_->outlier_factor);
  const std::uint64_t length = length_of(*plan_, Averaged::state, request.fragment);
  const auto step = attendance_ ? attendance_->step_begins(request, admission) : Reunion::Step();
  auto outcome = co_await averager_->step(std::move(request), &admission);
  if (admission.needs_group_again()) co_await repair(admission, step, length);
  Review review = admission.review();
  review.can_overlap = averager_->can_overlap();
  review.round_trip = network_.usual_round_trip();
  review.bandwidth_limit = network_.line_limit();
  if (attendance_) attendance_->step_ended(step, outcome.report, admission, review);
  outcome.review = std::make_shared<const Review>(std::move(review));
  co_return outcome;
}

Task<> Participant::repair(Admission& admission, const Reunion::Step& step,
                           std::uint64_t state_length) {
  if (attendance_) {
    auto merged = co_await attendance_->reunion().merge(step, admission);
    if (merged) co_return;
  }
  const Group group = *admission.group_for_state();
  WeightedVector state = admission.state_to_give(state_length);
  auto report = co_await averager_->average_state_in(group, state);
  if (admission.repairs_replicas()) model_bytes_received_ += report.bytes_received;
  admission.state_averaged(report, std::move(state.values));
}

Task<bool> Participant::leave(Time deadline) {
  const Time now = network_.loop().now();
  const Time told = now + (deadline - now) / 4;
  if (progress_) co_await progress_->say_farewell(told);
  const bool parted = co_await network_.leave(deadline);
  co_return parted;
}

DirectoryKey Participant::donors_key() const {
  return DirectoryKey{Hasher().add(run_.bytes).add(as_bytes("states")).digest()};
}

}  // namespace moshpit
