#include "peer/participant.hpp"

#include <algorithm>
#include <utility>

#include "base/hash.hpp"
#include "base/spill_file.hpp"
#include "base/tensor_starts.hpp"
#include "peer/step_runner.hpp"
#include "replica/attendance_driver.hpp"

namespace moshpit {
namespace {

using namespace std::chrono_literals;

// Claims on a place come to rest in a second; a newcomer that cannot wait takes the cell that it
// has. Once steps have begun the cells fill and empty at every round anyway, and a newcomer only
// looks around.
constexpr Duration placing_takes = 3s;
constexpr Duration placing_takes_later = 300ms;

Error not_in_time(const DownloadProgress& progress) {
  return Error(ErrorCode::unreachable, "Timed out while downloading the run's state. " +
                                           progress.sentence +
                                           " Try again: the download resumes where it stopped.");
}

}  // namespace

Participant::Participant(Loop& loop, Transport& transport, const Credentials& credentials,
                         Membership membership)
    : run_(membership.run),
      network_(loop, transport, credentials, std::move(membership)),
      tunnels_(network_),
      dial_back_(network_),
      directory_(network_),
      donor_(network_, directory_, donors_key()) {
  donor_.pass_on_from([this](PieceQuestion question) { return relay_.piece(question); });
}

Participant::~Participant() = default;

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
  steps_ = std::make_unique<StepRunner>(network_, *plan_, *averager_, *progress_, donor_);
  if (plan_->mode == TrainingMode::automatic && plan_->fragments > 1) {
    attendance_ = std::make_unique<AttendanceDriver>(network_, *plan_, *averager_, *progress_,
                                                     *steps_, donor_, site_);
    lend_anchors();
  }
  helper_contacts_.emplace(network_, tunnels_, directory_);
  donor_.offer_plan([this] {
    return PlanAnswer{*plan_, averager_->steps_over(), averager_->shapes()};
  });
  // A late peer merges with the run afterwards, and a slow download would make that harder.
  if (!attendance_) donor_.share_line([this] { return averager_->line_in_use(); });
}

// At the run's end a late peer needs the newest state.
void Participant::lend_anchors() {
  donor_.lend([this](const PeerId& peer) { attendance_->history().lend_to(peer); },
              [this] { return plan_->steps == 0 || averager_->newest_step() < plan_->steps; });
}

std::vector<Values> Participant::outdated_parts() {
  std::vector<Values> parts = donor_.outdated_parts();
  if (!attendance_) return parts;
  for (Values& anchor : attendance_->history().seldom_needed()) {
    const bool is_listed = std::ranges::count(parts, anchor.data(), &Values::data) > 0;
    if (!is_listed && !SpillFile::holds(anchor)) parts.push_back(std::move(anchor));
  }
  return parts;
}

void Participant::replace_outdated(const Values& part, const Values& copy) {
  donor_.replace(part, copy);
  if (attendance_) attendance_->history().replace(part, copy);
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
  if (attendance_) attendance_->state_downloaded();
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
  leftovers.has_outdated_parts = leftovers.has_outdated_parts || !outdated_parts().empty();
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
  return attendance_ ? attendance_->average(std::move(request))
                     : steps_->average(std::move(request));
}

void Participant::note_replica(const RunState& replica) {
  if (attendance_) attendance_->note(replica);
}

bool Participant::serves_late_peer() const {
  return donor_.has_taker() || (attendance_ && attendance_->expects_late_peer());
}

std::uint64_t Participant::model_bytes_received() const {
  return model_bytes_received_ + (steps_ ? steps_->bytes_of_weights() : 0) +
         (attendance_ ? attendance_->bytes_of_weights() : 0);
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
