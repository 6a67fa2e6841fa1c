// The work of a Trainer whose averaging steps are begun and settled on the training thread.
#include <algorithm>
#include <utility>

#include "loop/real_loop.hpp"
#include "peer/progress_board.hpp"
#include "train/absence.hpp"
#include "train/checkpoint_notes.hpp"
#include "train/trainer_work.hpp"
#include "train/training_peer.hpp"
#include "train/wait_watch.hpp"

namespace moshpit {
namespace {

// Others grant everybody more than this: how long exactly need not be told after each batch.
constexpr Duration short_absence = std::chrono::milliseconds(100);

class InlineWork final : public TrainerWork {
 public:
  InlineWork(Peer& member, const TrainedModel& model)
      : TrainerWork(member),
        model_(model),
        training_(member.plan(), with_timed_optimizer(model), member.snapshot().step,
                  Training::Standing::level, RealLoop::since_boot()),
        link_(member, shared_state_of(training_), Attachments(model)) {}
  // A step may have changed the model for its own duration.
  ~InlineWork() override {
    if (training_.is_under_way()) training_.abandon();
  }

  void start(const Checkpoint* checkpoint, Duration timeout) override {
    if (checkpoint != nullptr) load_optimizer_state(*checkpoint, model_);
    link_.start(checkpoint, timeout);
  }
  std::vector<StepReport> after_batch(double samples) override;
  std::optional<StepReport> within_batch() override;
  std::optional<StepReport> wait_for_step() override;
  std::vector<StepReport> end_period() override;
  Result<StepReport> finish() override {
    Result<StepReport> report = link_.finish();
    tell_work();
    return report;
  }
  void end_run() override { training_.end_run(); }
  void weights_edited() override { training_.weights_edited(); }
  CheckpointSource checkpoint() override {
    CheckpointSource source = checkpoint_of(training_, model_, peer().plan());
    source.head.step = link_.checkpoint_step();
    return source;
  }

  bool is_over() override { return training_.is_over(link_.run()); }
  double progress() override;
  Status status() override {
    return {.has_state = training_.standing() != Training::Standing::newcomer,
            .steps_begun = training_.steps_begun(),
            .checkpoint_step = link_.checkpoint_step(),
            .local_steps = training_.local_steps(),
            .local_steps_given = training_.local_steps_given(),
            .dropped = training_.dropped(),
            .batches_lost = training_.batches_lost(),
            .samples = training_.samples().value(),
            .throughput = training_.samples().throughput()};
  }
  std::vector<std::string> take_warnings() override { return training_.take_warnings(); }

 private:
  // In collective mode, the optimizer steps while an average is applied.
  TrainedModel with_timed_optimizer(TrainedModel model) {
    model.optimizer_step = [this, step = std::move(model.optimizer_step)] {
      clock().measure(TimeUse::training, step);
    };
    return model;
  }
  void begin_step() {
    clock().measure(TimeUse::copying,
                    [this] { under_way_ = link_.begin_step(training_.begin(link_.run())); });
  }
  std::optional<StepReport> settle_where_it_must();
  bool is_due();
  bool must_wait() const;
  void go_to_work();
  void tell_work();

  TrainedModel model_;
  Training training_;
  TrainingPeer link_;
  std::optional<StepHandle> under_way_;
  WorkSpeed speed_;
  WaitWatch wait_watch_;
  Duration waited_{0};   // for the latest step
  double progress_ = 0;  // the most so far
  Time batch_began_ = RealLoop::now();
  Absence absence_;          // of the caller
  bool told_short_ = false;  // it is, as far as the others know
};

std::vector<StepReport> InlineWork::after_batch(double samples) {
  absence_.is_back(RealLoop::now());
  training_.add_batch(samples, RealLoop::since_boot());
  speed_.worked(samples, RealLoop::now() - batch_began_);
  tell_work();
  std::vector<StepReport> applied;
  const auto settle_one = [&] {
    auto report = settle_where_it_must();
    if (!report) return;
    auto advice = wait_watch_.note(peer().plan(), *report, samples > 0 ? waited_ : Duration{0},
                                   RealLoop::now());
    if (advice) training_.warn({"waiting", *std::move(advice)});
    applied.push_back(*std::move(report));
  };
  settle_one();
  // The run may have come to a step that averages something else: what to give is chosen anew. And
  // a step of the state is due at once.
  for (int tries = 0; tries < 2 && is_due(); ++tries) {
    begin_step();
    if (!must_wait()) break;
    settle_one();
  }
  batch_began_ = RealLoop::now();
  go_to_work();
  return applied;
}

// Bad batches on a device must not fill the target batch.
bool InlineWork::is_due() {
  if (model_.device && !makes_local_steps(peer().plan()) && training_.is_due(link_.run())) {
    clock().measure(TimeUse::copying, [this] { training_.settle_batches(); });
    tell_work();
  }
  return training_.is_due(link_.run());
}

// A lone peer has no transfer to hide, and timing is not to decide when its outer step is made.
bool InlineWork::must_wait() const {
  if (training_.must_wait()) return true;
  return peer().plan().mode == TrainingMode::outer && peer().snapshot().connected.empty();
}

// Who begins a step waits for those who are in the middle of a batch.
void InlineWork::go_to_work() {
  absence_.leaves(RealLoop::now());
  const auto away = absence_.usual();
  if (!away) return;
  const bool is_short = *away < short_absence;
  if (!is_short || !told_short_) peer().works_for(*away);
  told_short_ = is_short;
}

std::optional<StepReport> InlineWork::within_batch() {
  if (!training_.goes_on_within_batch()) return std::nullopt;
  absence_.is_back(RealLoop::now());
  std::optional<StepReport> applied;
  if (under_way_ && under_way_->ready()) applied = settle_where_it_must();
  if (training_.is_due(link_.run())) begin_step();
  go_to_work();
  return applied;
}

// Only collective runs wait for the work of all together.
void InlineWork::tell_work() {
  if (peer().plan().mode != TrainingMode::collective) return;
  peer().note_work(training_.fresh_samples(), speed_.samples_per_second());
}

std::optional<StepReport> InlineWork::settle_where_it_must() {
  if (!under_way_ || !(must_wait() || under_way_->ready())) return std::nullopt;
  return wait_for_step();
}

std::optional<StepReport> InlineWork::wait_for_step() {
  if (!under_way_) return std::nullopt;
  const Time began = RealLoop::now();
  auto outcome = std::exchange(under_way_, std::nullopt)->wait();
  waited_ = RealLoop::now() - began;
  clock().add(TimeUse::waiting, waited_);
  std::optional<StepReport> report;
  clock().measure(TimeUse::copying, [&] {
    if (auto settled = link_.settle(std::move(outcome))) report = *std::move(settled);
  });
  if (report) tell_work();
  if (!report || report->rounds.empty()) return std::nullopt;
  return report;
}

std::vector<StepReport> InlineWork::end_period() {
  std::vector<StepReport> applied;
  if (auto report = wait_for_step()) applied.push_back(*std::move(report));
  if (peer().has_left() || is_over()) return applied;
  begin_step();
  if (auto report = wait_for_step()) applied.push_back(*std::move(report));
  return applied;
}

// A step that averages the state restarts the period, and that is no reason to fall back.
double InlineWork::progress() {
  const Training::Run known{peer().newest_step(), false, RealLoop::since_boot()};
  progress_ = std::max(progress_, training_.progress(known));
  return progress_;
}

}  // namespace

std::unique_ptr<TrainerWork> make_inline_work(Peer& peer, const TrainedModel& model) {
  return std::make_unique<InlineWork>(peer, model);
}

}  // namespace moshpit
