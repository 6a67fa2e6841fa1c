#include "moshpit/trainer.hpp"

#include <algorithm>
#include <cmath>
#include <fmt/format.h>
#include <utility>

#include "base/assert.hpp"
#include "checkpoint/checkpoint_folder.hpp"
#include "codec/finite.hpp"
#include "loop/real_loop.hpp"
#include "peer/progress_board.hpp"
#include "train/absence.hpp"
#include "train/attachments.hpp"
#include "train/checkpoint_notes.hpp"
#include "train/model_check.hpp"
#include "train/offered_copy.hpp"
#include "train/step_effect.hpp"
#include "train/training.hpp"
#include "train/wait_watch.hpp"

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

// Others grant everybody more than this: how long exactly need not be told after each batch.
constexpr Duration short_absence = std::chrono::milliseconds(100);

// The loss that a checkpoint notes is a mean of about so many, so that no lucky batch sets the
// mark.
constexpr std::uint64_t losses_smoothed = 20;

}  // namespace

// The machine, and the step under way.
class Trainer::Work {
 public:
  Work(Peer& peer, TrainedModel model, std::uint64_t steps_begun)
      : peer_(peer),
        attachments_(model),
        training_(peer.plan(), std::move(model), steps_begun, Training::Standing::level,
                  RealLoop::since_boot()),
        batch_began_(RealLoop::now()) {}
  // The model is not left where it was only to be for the time of the step.
  ~Work() {
    if (training_.is_under_way()) training_.abandon();
  }

  void take_up(Duration patience, std::optional<std::uint64_t> own_step);
  Result<RunState> download(Duration patience);
  Result<RunState> download_once(Duration patience, Values own);
  void take_up_the_end();
  void resume(const Checkpoint& checkpoint, const std::vector<float>& state, Duration patience);
  std::uint64_t checkpoint_step() const;
  CheckpointSource checkpoint();
  std::vector<StepReport> after_batch(double samples, std::optional<double> loss);
  std::optional<StepReport> within_batch();
  std::optional<StepReport> wait_for_step();
  std::vector<StepReport> end_period();
  Result<StepReport> finish();
  bool finished() const { return peer_.has_left() || training_.is_over(run()); }
  double passed();
  std::vector<std::string> take_warnings() { return training_.take_warnings(); }
  const Training& training() const { return training_; }
  Peer& peer() const { return peer_; }

 private:
  Training::Run run() const;
  Result<StepReport> close();
  void go_to_work();
  void tell_work();
  void begin_step(StepRequest request);
  // Without rounds if the run had come to a step that averages something else: then nothing was
  // averaged. An error if the peer left.
  Result<StepReport> settle();
  // Where there is a step to settle and a report to give.
  std::optional<StepReport> settle_where_it_must();
  void offer_settled(const StepReport& report);
  void offer_own(std::uint64_t step);
  void offer_own(std::uint64_t step, std::vector<Values> parts);
  void offer(RunState state);
  void adopt(RunState downloaded);

  Peer& peer_;
  Attachments attachments_;
  Training training_;
  std::optional<StepHandle> under_way_;
  WorkSpeed speed_;
  WaitWatch wait_watch_;
  Duration waited_{0};  // for the latest step
  std::uint64_t losses_ = 0;
  double loss_ = 0;      // smoothed
  double progress_ = 0;  // the most so far
  Time batch_began_;
  Absence absence_;          // of the caller
  bool told_short_ = false;  // it is, as far as the others know
  Time offer_again_{};
  std::uint64_t run_is_at_ = 0;  // the step that came instead of one that was asked for
  bool is_behind_ = false;       // what is offered, of what this peer has
};

// Before the first averaging step too: all begin with the parameters of the peer that started the
// run, whatever their own were. Where they are the same, nothing travels but their digests.
// `own_step`: what this peer has is the run's, as of this step, so that it counts even if others
// have begun without it, and have nothing to give.
void Trainer::Work::take_up(Duration patience, std::optional<std::uint64_t> own_step) {
  using Standing = Training::Standing;
  const std::uint64_t step = peer_.snapshot().step;
  const bool nobody_went_on = peer_.newest_step() == step;
  if (peer_.started_the_run() && nobody_went_on) return offer_own(step);
  Result<RunState> downloaded = download(patience);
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

void Trainer::Work::adopt(RunState downloaded) {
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
Result<RunState> Trainer::Work::download(Duration patience) {
  Result<RunState> state = download_once(patience, training_.state(attachments_.read()));
  const std::uint64_t last = peer_.plan().steps;
  while (state && last > 0 && peer_.newest_step() >= last && !training_.is_final(*state)) {
    Result<RunState> newer = download_once(patience, state->values);
    if (!newer || newer->step <= state->step) break;
    state = std::move(newer);
  }
  return state;
}

// For as long as anything comes. Where another state is taken, what is here of it may be less than
// what was here of the one before.
Result<RunState> Trainer::Work::download_once(Duration patience, Values own) {
  // What was asked for before is still on its way, and what is asked for anew comes behind it.
  const Duration longer = 2 * std::min(patience, Duration::max() / 2);
  std::uint64_t received = 0;
  Result<RunState> state = peer_.download_state(patience, std::move(own));
  while (!state) {
    const auto progress = peer_.snapshot().download;
    if (!progress || progress->bytes_received <= received) break;
    received = progress->bytes_received;
    state = peer_.download_state(longer);  // goes on with what it was told at first
  }
  return state;
}

// Its last batch outlasted the run.
void Trainer::Work::take_up_the_end() {
  Result<RunState> state = download(final_state_takes);
  if (!state || !training_.is_final(*state)) return;
  adopt(*std::move(state));
}

// The run may have gone on without this peer: then what others have is worth more.
void Trainer::Work::resume(const Checkpoint& checkpoint, const std::vector<float>& state,
                           Duration patience) {
  if (attachments_.size() > 0) {
    attachments_.load_from_end_of(checkpoint.find(attachments_section)->values);
  }
  training_.load_state(state, checkpoint.step, Training::Standing::level,
                       noted_amount(checkpoint, work_note));
  if (peer_.newest_step() > checkpoint.step) return take_up(patience, checkpoint.step);
  training_.continue_period(partial_period_in(checkpoint), local_parameters_in(checkpoint));
  if (peer_.plan().fragments > 1) return offer_own(checkpoint.step);
  offer_own(checkpoint.step, {copy_to_offer(state.size(), stream_of(state))});
}

std::uint64_t Trainer::Work::checkpoint_step() const {
  const std::uint64_t last = peer_.plan().steps;
  return last > 0 ? std::min(training_.step_of_state(), last) : training_.step_of_state();
}

CheckpointSource Trainer::Work::checkpoint() {
  CheckpointSource source = checkpoint_of(training_, attachments_.read());
  source.head.plan = peer_.plan();
  source.head.run = peer_.run();
  source.head.step = checkpoint_step();
  if (losses_ >= losses_smoothed) {
    source.head.notes.emplace_back(loss_note, fmt::format("{}", loss_));
  }
  return source;
}

Training::Run Trainer::Work::run() const {
  const bool collective = peer_.plan().mode == TrainingMode::collective;
  return {std::max(peer_.newest_step(), run_is_at_), collective && peer_.run_progress().reached,
          RealLoop::since_boot()};
}

std::vector<StepReport> Trainer::Work::after_batch(double samples, std::optional<double> loss) {
  if (!(samples > 0) || !std::isfinite(samples)) samples = 0;
  absence_.is_back(RealLoop::now());
  training_.add_batch(samples);
  if (loss && std::isfinite(*loss)) {
    loss_ += (*loss - loss_) / static_cast<double>(std::min(++losses_, losses_smoothed));
  }
  if (loss) peer_.publish_progress(training_.local_steps(), *loss);
  speed_.worked(samples, RealLoop::now() - batch_began_);
  tell_work();
  std::vector<StepReport> applied;
  const auto settle_one = [&] {
    auto report = settle_where_it_must();
    if (!report) return;
    auto advice = wait_watch_.note(peer_.plan(), *report, samples > 0 ? waited_ : Duration{0},
                                   RealLoop::now());
    if (advice) training_.warn({"waiting", *std::move(advice)});
    applied.push_back(*std::move(report));
  };
  settle_one();
  // The run may have come to a step that averages something else: what to give is chosen anew. And
  // a step of the state is due at once.
  for (int tries = 0; tries < 2 && training_.is_due(run()); ++tries) {
    begin_step(training_.begin(run()));
    if (!training_.must_wait()) break;
    settle_one();
  }
  batch_began_ = RealLoop::now();
  go_to_work();
  return applied;
}

void Trainer::Work::begin_step(StepRequest request) {
  if (training_.has_failed()) return training_.abandon();
  under_way_ = peer_.average(std::move(request));
}

// Who begins a step waits for those who are in the middle of a batch.
void Trainer::Work::go_to_work() {
  absence_.leaves(RealLoop::now());
  const auto away = absence_.usual();
  if (!away) return;
  const bool is_short = *away < short_absence;
  if (!is_short || !told_short_) peer_.works_for(*away);
  told_short_ = is_short;
}

std::optional<StepReport> Trainer::Work::within_batch() {
  if (!training_.goes_on_within_batch()) return std::nullopt;
  absence_.is_back(RealLoop::now());
  std::optional<StepReport> applied;
  if (under_way_ && under_way_->ready()) applied = settle_where_it_must();
  if (training_.is_due(run())) begin_step(training_.begin(run()));
  go_to_work();
  return applied;
}

// Only collective runs wait for the work of all together.
void Trainer::Work::tell_work() {
  if (peer_.plan().mode != TrainingMode::collective) return;
  peer_.note_work(training_.fresh_samples(), speed_.samples_per_second());
}

std::optional<StepReport> Trainer::Work::settle_where_it_must() {
  if (!under_way_ || !(training_.must_wait() || under_way_->ready())) return std::nullopt;
  return wait_for_step();
}

std::optional<StepReport> Trainer::Work::wait_for_step() {
  if (!under_way_) return std::nullopt;
  Result<StepReport> report = settle();
  if (!report || report->rounds.empty()) return std::nullopt;
  return *std::move(report);
}

std::vector<StepReport> Trainer::Work::end_period() {
  std::vector<StepReport> applied;
  if (auto report = wait_for_step()) applied.push_back(*std::move(report));
  if (finished()) return applied;
  begin_step(training_.begin(run()));
  if (auto report = wait_for_step()) applied.push_back(*std::move(report));
  return applied;
}

Result<StepReport> Trainer::Work::settle() {
  if (!under_way_) return Error(ErrorCode::cancelled, "The model could not be read.");
  const Time began = RealLoop::now();
  auto outcome = std::exchange(under_way_, std::nullopt)->wait();
  waited_ = RealLoop::now() - began;
  if (!outcome) {
    training_.abandon();
    return outcome.error();
  }
  StepReport report = outcome->report;
  if (report.rounds.empty()) run_is_at_ = report.step;
  training_.settle(*std::move(outcome));
  offer_settled(report);
  tell_work();
  return report;
}

// What a step of the state settled is held by several donors, byte for byte. Between two of them a
// newcomer is better off with what one peer has now, if it is level: whoever begins from old
// parameters has the wrong gradients. So is it where there is only one. Fragments are offered
// after each step, which lets go of their previous values.
void Trainer::Work::offer_settled(const StepReport& report) {
  auto settled = training_.take_settled();
  const bool due = peer_.plan().fragments > 1 || RealLoop::now() >= offer_again_;
  is_behind_ = !due && (!settled || met_nobody(report));
  if (is_behind_) return;
  if (training_.is_final({report.step, {}}) && !training_.has_final_state()) return;
  if (!settled && training_.standing() != Training::Standing::level) return;
  if (training_.step_of_state() < training_.steps_begun()) return;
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

void Trainer::Work::offer_own(std::uint64_t step) {
  if (peer_.plan().fragments > 1) return offer_own(step, training_.state_to_offer());
  const auto state = [this](const ValueSink& sink) { training_.read_state(sink); };
  offer_own(step, {copy_to_offer(peer_.plan().elements, state)});
}

void Trainer::Work::offer_own(std::uint64_t step, std::vector<Values> parts) {
  const std::span<const float> attached = attachments_.read();
  parts.emplace_back(std::vector<float>(attached.begin(), attached.end()));
  offer({.step = step, .values = {}, .work = training_.work(), .more = std::move(parts)});
}

// Who comes when the run is over takes what is offered then for its end. The last steps follow each
// other at once, and hashing that fell behind them would keep a second copy of the state.
void Trainer::Work::offer(RunState state) {
  if (training_.has_failed()) return;
  const bool is_the_end = peer_.plan().steps > 0 && state.step >= peer_.plan().steps;
  const auto offered =
      peer_.offer_state(std::move(state), is_the_end ? Offering::now : Offering::soon);
  MOSHPIT_ASSERT(offered);  // one model is as long as its run says, or there is no trainer
}

// A step that averages the state restarts the period, and that is no reason to fall back.
double Trainer::Work::passed() {
  const Training::Run known{peer_.newest_step(), false, RealLoop::since_boot()};
  progress_ = std::max(progress_, training_.progress(known));
  return progress_;
}

Result<StepReport> Trainer::Work::finish() {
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
  if (!training_.has_final_state()) take_up_the_end();
  if (peer_.has_left() && !training_.has_final_state()) return left;
  if (training_.has_final_state()) return report;
  return Error(ErrorCode::unreachable,
               "The run ended without this peer, and no peer that has the final model can be "
               "reached, so this peer's model is out of date. Take the final model from another "
               "peer or from its checkpoint.");
}

Result<StepReport> Trainer::Work::close() {
  StepReport report{training_.steps_begun(), {}, Duration{0}};
  peer_.meet(peer_.plan().steps, meeting_takes);
  while (auto request = training_.begin_closing(run())) {
    begin_step(*std::move(request));
    Result<StepReport> settled = settle();
    if (!settled) return settled;
    if (settled->rounds.empty()) continue;  // what to average is chosen anew
    report = *std::move(settled);
  }
  if (is_behind_ && training_.has_final_state()) offer_own(training_.steps_begun());
  return report;
}

Result<Trainer> Trainer::begin(Peer& peer, TrainedModel model, Duration patience) {
  auto fitted = fit_to_plan(peer.plan(), std::move(model));
  if (!fitted) return fitted.error();
  peer.publish_progress(0, 0);
  auto work = std::make_unique<Work>(peer, *std::move(fitted), peer.snapshot().step);
  const std::uint64_t step = peer.snapshot().step;
  work->take_up(patience, peer.started_the_run() ? std::optional(step) : std::nullopt);
  return Trainer(std::move(work));
}

Result<Trainer> Trainer::resume(Peer& peer, TrainedModel model, const Checkpoint& checkpoint,
                                Duration patience) {
  const RunPlan& plan = peer.plan();
  auto fitted = fit_to_plan(plan, std::move(model));
  if (!fitted) return fitted.error();
  const Checkpoint::Section* state = checkpoint.find(state_section);
  if (state && !all_finite(state->values)) {
    return Error(ErrorCode::bad_data,
                 "The checkpoint contains NaN or infinite values: resume from an older one.");
  }
  const Checkpoint::Section* attached = checkpoint.find(attachments_section);
  const bool fits = state && state->values.size() == plan.elements &&
                    (attached ? attached->values.size() : 0) == plan.attachments &&
                    checkpoint.plan.layout == plan.layout && checkpoint.plan.mode == plan.mode &&
                    checkpoint.plan.model == plan.model;
  if (!fits) {
    return Error(ErrorCode::incompatible,
                 "The checkpoint (model '" + checkpoint.plan.model +
                     "') does not match the run (model '" + plan.model +
                     "') in model, size or mode: start the run with the checkpoint's plan.");
  }
  if (peer.started_the_run() && peer.newest_step() < checkpoint.step) {
    return Error(ErrorCode::invalid_argument,
                 "The checkpoint is from global step " + std::to_string(checkpoint.step) +
                     ", but the run starts earlier: pass that step to Peer::start_run().");
  }
  peer.publish_progress(0, 0);
  auto work = std::make_unique<Work>(peer, *std::move(fitted), peer.snapshot().step);
  work->resume(checkpoint, state->values, patience);
  return Trainer(std::move(work));
}

bool Trainer::has_state() const {
  return work_->training().standing() != Training::Standing::newcomer;
}

Checkpoint Trainer::checkpoint() const { return collected(work_->checkpoint()); }
std::uint64_t Trainer::checkpoint_step() const { return work_->checkpoint_step(); }

Result<std::string> Trainer::save_checkpoint(
    const std::string& folder, std::size_t keep,
    const std::vector<std::pair<std::string, std::string>>& notes) const {
  CheckpointSource source = work_->checkpoint();
  add_missing_notes(source.head, notes);
  SystemFiles files;
  auto file = CheckpointFolder(files, folder).save(source, keep);
  if (file) work_->peer().publish_checkpoint(source.head.step);
  return file;
}

Trainer::Trainer(std::unique_ptr<Work> work) : work_(std::move(work)) {}
Trainer::Trainer(Trainer&&) noexcept = default;
Trainer& Trainer::operator=(Trainer&&) noexcept = default;
Trainer::~Trainer() = default;

std::vector<StepReport> Trainer::after_batch(double samples, std::optional<double> loss) {
  return work_->after_batch(samples, loss);
}
std::optional<StepReport> Trainer::within_batch() { return work_->within_batch(); }
std::optional<StepReport> Trainer::wait_for_step() { return work_->wait_for_step(); }
std::vector<StepReport> Trainer::end_period() { return work_->end_period(); }
bool Trainer::finished() const { return work_->finished(); }
Result<StepReport> Trainer::finish() { return work_->finish(); }
double Trainer::passed() const { return work_->passed(); }
std::uint64_t Trainer::steps_begun() const { return work_->training().steps_begun(); }
std::uint64_t Trainer::local_steps() const { return work_->training().local_steps(); }
std::uint64_t Trainer::local_steps_given() const { return work_->training().local_steps_given(); }
std::vector<std::string> Trainer::take_warnings() { return work_->take_warnings(); }
std::uint64_t Trainer::dropped() const { return work_->training().dropped(); }

}  // namespace moshpit
