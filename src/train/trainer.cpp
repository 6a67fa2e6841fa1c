#include "moshpit/trainer.hpp"

#include <cmath>
#include <fmt/format.h>
#include <utility>

#include "checkpoint/checkpoint_folder.hpp"
#include "checkpoint/rollback_note.hpp"
#include "net/authority.hpp"
#include "train/attachments.hpp"
#include "train/checkpoint_notes.hpp"
#include "train/model_check.hpp"
#include "train/trainer_work.hpp"

namespace moshpit {
namespace {

Result<std::unique_ptr<TrainerWork>> start_work(Peer& peer, TrainedModel model,
                                                const Checkpoint* checkpoint, Duration timeout) {
  peer.publish_progress(0, 0);
  auto work = peer.plan().mode == TrainingMode::automatic
                  ? make_background_work(peer, std::move(model))
                  : make_inline_work(peer, model);
  if (work)
    (*work)->clock().measure(TimeUse::joining, [&] { (*work)->start(checkpoint, timeout); });
  return work;
}

CheckpointSource whole_checkpoint(TrainerWork& work) {
  CheckpointSource source = work.checkpoint();
  source.head.plan = work.peer().plan();
  source.head.run = work.peer().run();
  const std::uint64_t last = source.head.plan.steps;
  if (last > 0 && source.head.step >= last) source.head.notes.emplace_back(finished_note, "1");
  if (const std::uint64_t rollback = work.peer().owner_status().rollback; rollback > 0) {
    source.head.notes.emplace_back(rollback_note, std::to_string(rollback));
  }
  if (source.head.plan.samples > 0) {
    source.head.notes.emplace_back(samples_note, fmt::format("{}", work.status().samples));
  }
  if (const auto loss = work.smoothed_loss()) {
    source.head.notes.emplace_back(loss_note, fmt::format("{}", *loss));
  }
  return source;
}

}  // namespace

Result<Trainer> Trainer::begin(Peer& peer, TrainedModel model, Duration patience) {
  auto fitted = fit_to_plan(peer.plan(), std::move(model));
  if (!fitted) return fitted.error();
  auto work = start_work(peer, *std::move(fitted), nullptr, patience);
  if (!work) return work.error();
  return Trainer(*std::move(work));
}

Result<Trainer> Trainer::resume(Peer& peer, TrainedModel model, const Checkpoint& checkpoint,
                                Duration patience) {
  const RunPlan& plan = peer.plan();
  auto fitted = fit_to_plan(plan, std::move(model));
  if (!fitted) return fitted.error();
  if (!is_finite(checkpoint, state_section)) {
    return Error(ErrorCode::bad_data,
                 "The checkpoint contains NaN or infinite values: resume from an older one.");
  }
  const bool fits = checkpoint.find(state_section) &&
                    checkpoint.values_of(state_section).size() == plan.elements &&
                    checkpoint.values_of(attachments_section).size() == plan.attachments &&
                    checkpoint.plan.layout == plan.layout && checkpoint.plan.mode == plan.mode &&
                    checkpoint.plan.model == plan.model;
  if (!fits) {
    return Error(ErrorCode::incompatible,
                 "The checkpoint (model '" + checkpoint.plan.model +
                     "') does not match the run (model '" + plan.model +
                     "') in model, size or mode: start the run with the checkpoint's plan.");
  }
  if (rollback_before(checkpoint, peer.run()) < peer.owner_status().rollback)
    return rolled_back_error();
  if (peer.started_the_run() && peer.newest_step() < checkpoint.step) {
    return Error(ErrorCode::invalid_argument,
                 "The checkpoint is from global step " + std::to_string(checkpoint.step) +
                     ", but the run starts earlier: pass that step to Peer::start_run().");
  }
  auto work = start_work(peer, *std::move(fitted), &checkpoint, patience);
  if (!work) return work.error();
  return Trainer(*std::move(work));
}

bool Trainer::has_state() const { return work_->status().has_state; }

std::vector<Values> Trainer::shared_weights() const { return work_->shared_weights(); }

Checkpoint Trainer::checkpoint() const { return collected(whole_checkpoint(*work_)); }
std::uint64_t Trainer::checkpoint_step() const { return work_->status().checkpoint_step; }

Result<std::string> Trainer::save_checkpoint(
    const std::string& folder, std::size_t keep,
    const std::vector<std::pair<std::string, std::string>>& notes) const {
  return take_checkpoint(false, {notes}).save(folder, keep);
}

TakenCheckpoint Trainer::take_checkpoint(bool copies, const CheckpointExtras& extras) const {
  const Time began = RealLoop::now();
  CheckpointSource source = whole_checkpoint(*work_);
  if (extras.has_only_weights) keep_only_weights(source);
  add_missing_notes(source.head, extras.notes);
  for (const auto& [name, values] : extras.sections) {
    add_section(source, name, values.size(), stream_of(values));
  }
  if (copies) source = staged(source);
  source.is_superseded = extras.is_superseded;
  source.keeps_older = extras.keeps_older;
  work_->clock().add(TimeUse::checkpoints, RealLoop::now() - began);
  GoodputClock* const clock = copies ? nullptr : &work_->clock();
  const auto save = [source, clock, &peer = work_->peer()](const std::string& folder,
                                                           std::size_t keep) {
    const Time writing = RealLoop::now();
    auto found = CheckpointFolder::at(folder);
    auto file = found ? found->save(source, keep) : found.error();
    if (file) peer.publish_checkpoint(source.head.step);
    if (clock != nullptr) clock->add(TimeUse::checkpoints, RealLoop::now() - writing);
    return file;
  };
  return {source.head.step, save};
}

Trainer::Trainer(std::unique_ptr<TrainerWork> work) : work_(std::move(work)) {}
Trainer::Trainer(Trainer&&) noexcept = default;
Trainer& Trainer::operator=(Trainer&&) noexcept = default;
Trainer::~Trainer() = default;

bool Trainer::wait_while_paused(Duration timeout) {
  bool is_paused = work_->peer().owner_status().is_paused;
  if (!is_paused) return false;
  work_->clock().skip([&] { is_paused = work_->peer().wait_while_paused(timeout); });
  return is_paused;
}

// False if the batch is not to be taken. An endless run has no closing steps, so its peers leave.
bool Trainer::obey_owner() {
  Peer& peer = work_->peer();
  OwnerStatus owner = peer.owner_status();
  while (owner.is_paused && !peer.has_left()) {
    wait_while_paused(std::chrono::hours(1));
    owner = peer.owner_status();
  }
  if (owner.dismissal || (owner.is_stopped && !complete_run())) peer.leave();
  return !owner.dismissal && !owner.is_stopped && !owner.is_paused;
}

std::vector<StepReport> Trainer::after_batch(double samples, std::optional<double> loss) {
  if (!obey_owner()) return {};
  if (loss) {
    work_->note_loss(*loss);
    work_->peer().publish_progress(local_steps() + 1, *loss);
  }
  work_->publish_figures(samples);
  return work_->after_batch(samples > 0 && std::isfinite(samples) ? samples : 0);
}
std::optional<StepReport> Trainer::within_batch() { return work_->within_batch(); }
std::optional<StepReport> Trainer::wait_for_step() { return work_->wait_for_step(); }
std::vector<StepReport> Trainer::end_period() { return work_->end_period(); }
Result<void> Trainer::end_run() {
  if (!work_->peer().owner_status().is_guest || finished()) return complete_run();
  work_->peer().leave();
  return {};
}
Result<void> Trainer::complete_run() {
  if (work_->peer().plan().steps == 0) {
    return Error(ErrorCode::invalid_argument,
                 "An endless run has no closing steps: give the plan more steps than you need.");
  }
  work_->end_run();
  while (!finished()) work_->end_period();
  return {};
}
void Trainer::weights_edited() { work_->weights_edited(); }
double Trainer::samples() const { return work_->status().samples; }
Throughput Trainer::throughput() const { return work_->status().throughput; }
bool Trainer::finished() const { return work_->peer().has_left() || work_->is_over(); }
Result<StepReport> Trainer::finish() {
  if (finished()) work_->clock().stop();
  auto report = work_->finish();
  if (report && work_->peer().plan().steps > 0) work_->peer().publish_completion();
  const auto dismissal = work_->peer().owner_status().dismissal;
  if (!report && dismissal) return *dismissal;
  return report;
}
TimeUse Trainer::time_use() const { return work_->time_use(); }
double Trainer::passed() const { return work_->progress(); }
std::uint64_t Trainer::steps_begun() const { return work_->status().steps_begun; }
std::uint64_t Trainer::local_steps() const { return work_->status().local_steps; }
std::uint64_t Trainer::local_steps_given() const { return work_->status().local_steps_given; }
std::vector<std::string> Trainer::take_warnings() {
  std::vector<std::string> warnings = work_->take_warnings();
  work_->owner_news().add_problem(work_->peer().owner_status(), warnings);
  return warnings;
}
std::vector<std::string> Trainer::take_news() {
  std::vector<std::string> news = work_->take_news();
  work_->owner_news().add_orders(work_->peer().owner_status(), news);
  return news;
}
std::uint64_t Trainer::position() const { return work_->status().position; }
std::optional<Cadence> Trainer::cadence() const { return work_->status().cadence; }
std::uint64_t Trainer::dropped() const { return work_->status().dropped; }

}  // namespace moshpit
