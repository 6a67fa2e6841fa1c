// The work of a Trainer in auto mode. A thread runs the averaging side of AutoTraining, and the
// Trainer's caller the training side. One mutex guards both. Nobody holds it while waiting for a
// step, or inside a callback of the model, which may wait for a GPU or ask for the progress.
#include <algorithm>
#include <chrono>
#include <condition_variable>
#include <deque>
#include <iterator>
#include <mutex>
#include <system_error>
#include <thread>
#include <unistd.h>
#include <utility>

#include "loop/real_loop.hpp"
#include "peer/bell.hpp"
#include "train/auto_checkpoint.hpp"
#include "train/auto_training.hpp"
#include "train/cadence_news.hpp"
#include "train/checkpoint_notes.hpp"
#include "train/trainer_work.hpp"
#include "train/training_peer.hpp"

namespace moshpit {
namespace {

// Reports of steps that were made while the caller was away; older ones are dropped.
constexpr std::size_t most_kept_reports = 64;
// The bell ends a sleep. This only bounds one.
constexpr Duration longest_sleep = std::chrono::seconds(1);

// The reverse of a lock guard. It adds its lifetime to `spent`, unless that is null.
class Released {
 public:
  explicit Released(std::mutex& mutex, Duration* spent = nullptr) : mutex_(mutex), spent_(spent) {
    mutex_.unlock();
  }
  Released(const Released&) = delete;
  Released& operator=(const Released&) = delete;
  ~Released() {
    if (spent_ != nullptr) *spent_ += RealLoop::now() - began_;
    mutex_.lock();
  }

 private:
  std::mutex& mutex_;
  Duration* spent_;
  Time began_ = RealLoop::now();
};

class BackgroundWork final : public TrainerWork {
 public:
  BackgroundWork(Peer& member, TrainedModel model);
  ~BackgroundWork() override;

  void start(const Checkpoint* checkpoint, Duration timeout) override;
  std::vector<StepReport> after_batch(double samples) override;
  std::optional<StepReport> within_batch() override;
  std::optional<StepReport> wait_for_step() override;
  std::vector<StepReport> end_period() override;
  Result<StepReport> finish() override;
  CheckpointSource checkpoint() override;

  bool is_over() override {
    const Lock lock(mutex_);
    return auto_->is_over(link_->run());
  }
  double progress() override {
    const Lock lock(mutex_);
    return auto_->progress(link_->run());
  }
  Status status() override;
  std::vector<std::string> take_warnings() override {
    const Lock lock(mutex_);
    return auto_->training().take_warnings();
  }
  std::vector<std::string> take_news() override {
    const Lock lock(mutex_);
    return std::exchange(news_, {});
  }

 private:
  using Lock = std::unique_lock<std::mutex>;

  template <class Value, class... Arguments>
  void release_during(std::function<Value(Arguments...)>& callback, Duration* spent = nullptr);
  void exchange();
  void wait_while_needed(Lock& lock);
  void wait_for_current_step(Lock& lock);
  std::vector<StepReport> take_reports();
  std::optional<StepReport> take_oldest_report();

  void average_until_stopped();
  void begin_step(const Training::Run& run);
  void settle_step();
  std::optional<Time> closing_due(const Training::Run& run);
  void close();
  void tell_of_attendance();

  TrainedModel model_;  // with callbacks that know nothing of the mutex
  std::mutex mutex_;
  std::condition_variable settled_;
  std::optional<AutoTraining> auto_;
  std::optional<TrainingPeer> link_;
  std::deque<StepHandle> steps_;  // under way, oldest first
  std::deque<StepReport> reports_;
  CadenceNews cadence_news_;
  std::vector<std::string> news_;
  std::uint64_t steps_ended_ = 0;
  Duration fetching_{0};  // in the current exchange
  Duration storing_{0};
  Duration latest_storing_{0};
  Duration beginning_{0};  // of the latest step
  Duration settling_{0};
  std::optional<Time> closes_at_;
  std::optional<Result<StepReport>> closed_;
  bool was_outside_ = false;
  bool has_started_ = false;
  bool stops_ = false;
  pid_t process_ = getpid();
  std::thread thread_;
};

BackgroundWork::BackgroundWork(Peer& member, TrainedModel model)
    : TrainerWork(member), model_(model) {
  release_during(model.optimizer_step);
  release_during(model.gradients_are_finite);
  release_during(model.parameters_in_place);
  release_during(model.fetch, &fetching_);
  release_during(model.store, &storing_);
  if (auto& device = model.device) {
    release_during(device->defer_batch);
    release_during(device->settle_batches, &fetching_);
    release_during(device->blend, &storing_);
  }
  const Lock lock(mutex_);
  auto_.emplace(member.plan(), std::move(model), member.snapshot().step, RealLoop::since_boot());
  link_.emplace(member, auto_->training(), auto_->shadow());
  thread_ = std::thread([this] { average_until_stopped(); });
}

BackgroundWork::~BackgroundWork() {
  if (getpid() != process_) {
    std::construct_at(&thread_);  // a forked child has the handle, but not the thread
    return;
  }
  Lock lock(mutex_);
  stops_ = true;
  lock.unlock();
  peer().step_bell().ring();
  thread_.join();
}

template <class Value, class... Arguments>
void BackgroundWork::release_during(std::function<Value(Arguments...)>& callback, Duration* spent) {
  if (!callback) return;
  callback = [this, spent, plain = std::move(callback)](Arguments... arguments) -> Value {
    const Released released(mutex_, spent);
    return plain(arguments...);
  };
}

// A shadow that could not be read is neither offered nor averaged.
void BackgroundWork::start(const Checkpoint* checkpoint, Duration timeout) {
  if (model_.has_failed()) return;
  if (checkpoint != nullptr) load_optimizer_state(*checkpoint, model_);
  const Lock lock(mutex_);
  link_->start(checkpoint, timeout);
  has_started_ = true;
  peer().step_bell().ring();
  auto_->replace_model();
}

std::vector<StepReport> BackgroundWork::after_batch(double samples) {
  Lock lock(mutex_);
  if (closed_) return take_reports();
  auto_->add_batch(samples, RealLoop::since_boot());
  exchange();
  wait_while_needed(lock);
  return take_reports();
}

// A fetch from a GPU first waits for the batch, which is no cost of averaging. A store follows a
// fetch, so it shows what a copy takes; there are up to two fetches for each store.
void BackgroundWork::exchange() {
  if (closed_) return;
  fetching_ = storing_ = Duration{0};
  const Time began = RealLoop::since_boot();
  if (const auto handed_over = auto_->exchange(began)) {
    if (storing_ > Duration{0}) latest_storing_ = storing_;
    const Duration waited = std::max(Duration{0}, fetching_ - 2 * latest_storing_);
    const Duration took = RealLoop::since_boot() - began - waited;
    auto_->meter().exchanged(took, *handed_over);
    clock().add(TimeUse::copying, took);
  }
  if (auto_->due_at(link_->run())) peer().step_bell().ring();
}

void BackgroundWork::wait_while_needed(Lock& lock) {
  const auto may_go_on = [this] {
    return !has_started_ || stops_ || !auto_->must_wait(link_->run());
  };
  if (may_go_on()) return;
  clock().measure(TimeUse::waiting, [&] { settled_.wait(lock, may_go_on); });
  exchange();
}

void BackgroundWork::wait_for_current_step(Lock& lock) {
  const std::uint64_t begun = steps_ended_ + steps_.size();
  clock().measure(TimeUse::waiting,
                  [&] { settled_.wait(lock, [&] { return steps_ended_ >= begun; }); });
}

std::optional<StepReport> BackgroundWork::within_batch() {
  const Lock lock(mutex_);
  exchange();
  return take_oldest_report();
}

std::optional<StepReport> BackgroundWork::wait_for_step() {
  Lock lock(mutex_);
  wait_for_current_step(lock);
  exchange();
  return take_oldest_report();
}

std::vector<StepReport> BackgroundWork::end_period() {
  Lock lock(mutex_);
  auto_->exchange_all();
  auto_->hurry();
  peer().step_bell().ring();
  wait_while_needed(lock);
  wait_for_current_step(lock);
  exchange();
  return take_reports();
}

// Once the run is over no step is due, so the thread is idle or has made the closing steps.
Result<StepReport> BackgroundWork::finish() {
  const Lock lock(mutex_);
  if (closed_ && !closed_->ok()) closed_ = link_->finish();
  if (!closed_) {
    if (peer().has_left() || !auto_->is_over(link_->run())) return link_->finish();  // an error
    auto_->exchange_all();
    close();
  }
  auto_->replace_model();
  return closed_.value();
}

// The thread may have done so during a callback.
void BackgroundWork::close() {
  if (closed_) return;
  auto_->prepare_closing();
  closed_ = link_->finish();
  auto_->freeze_shadow();
}

// The other peers do not wait for a long batch or a validation of this one.
std::optional<Time> BackgroundWork::closing_due(const Training::Run& run) {
  if (closed_ || peer().has_left()) return std::nullopt;
  if (!closes_at_) peer().works_for(auto_->wait_before_closing());
  closes_at_ = closes_at_.value_or(run.now + auto_->wait_before_closing());
  return closes_at_;
}

CheckpointSource BackgroundWork::checkpoint() {
  const Lock lock(mutex_);
  CheckpointSource source = checkpoint_of(*auto_, model_, peer().plan());
  source.head.step = link_->checkpoint_step();
  return source;
}

TrainerWork::Status BackgroundWork::status() {
  const Lock lock(mutex_);
  const Training& training = auto_->training();
  return {.has_state = training.standing() != Training::Standing::newcomer,
          .steps_begun = training.steps_begun(),
          .checkpoint_step = link_->checkpoint_step(),
          .local_steps = auto_->local_steps(),
          .local_steps_given = auto_->local_steps_given(),
          .dropped = training.dropped(),
          .batches_lost = auto_->batches_lost(),
          .position = training.position(),
          .cadence = auto_->cadence()};
}

std::vector<StepReport> BackgroundWork::take_reports() {
  std::deque<StepReport> taken = std::exchange(reports_, {});
  return {std::make_move_iterator(taken.begin()), std::make_move_iterator(taken.end())};
}

std::optional<StepReport> BackgroundWork::take_oldest_report() {
  if (reports_.empty()) return std::nullopt;
  StepReport report = std::move(reports_.front());
  reports_.pop_front();
  return report;
}

void BackgroundWork::average_until_stopped() {
  const Lock lock(mutex_);
  while (true) {
    while (!steps_.empty() && steps_.front().ready()) settle_step();
    settled_.notify_all();
    if (stops_ && steps_.empty()) return;
    const Training::Run run = link_->run();
    std::optional<Time> due;
    if (has_started_ && !stops_) due = auto_->is_over(run) ? closing_due(run) : auto_->due_at(run);
    if (due && *due <= run.now) {
      auto_->is_over(run) ? close() : begin_step(run);
      continue;
    }
    const Released released(mutex_);
    peer().step_bell().wait_for(due ? std::min(*due - run.now, longest_sleep) : longest_sleep);
  }
}

void BackgroundWork::begin_step(const Training::Run& run) {
  steps_.push_back(peer().average(auto_->begin(run)));
  beginning_ = RealLoop::since_boot() - run.now;
}

void BackgroundWork::settle_step() {
  Result<StepOutcome> outcome = steps_.front().wait();
  steps_.pop_front();
  ++steps_ended_;
  if (!outcome) {
    if (!peer().has_left()) {
      auto_->training().warn({"refused", "This peer leaves the run, because it cannot average. " +
                                             outcome.error().message()});
      peer().leave();
    }
    stops_ = true;
    return auto_->settle({}, {});
  }
  const Time arrived = RealLoop::now();
  StepReport report = outcome->report;
  auto_->settle(*std::move(outcome), beginning_ + settling_);
  if (auto_->take_up_arrival(RealLoop::since_boot())) link_->offer_loaded();
  if (report.step > 0) link_->step_settled(report);
  tell_of_attendance();
  settling_ = RealLoop::now() - arrived;
  if (report.rounds.empty() || !auto_->cadence()) return;
  if (auto line = cadence_news_.note(*auto_->cadence())) news_.push_back(*std::move(line));
  reports_.push_back(std::move(report));
  if (reports_.size() > most_kept_reports) reports_.pop_front();
}

void BackgroundWork::tell_of_attendance() {
  const bool is_outside = auto_->training().is_outside();
  if (is_outside == std::exchange(was_outside_, is_outside) || auto_->is_over(link_->run())) return;
  news_.emplace_back(is_outside
                         ? "This machine's link is much slower than the others'. It now averages "
                           "less often, through one other peer, so that nobody waits for it."
                         : "This machine takes part in every average again.");
}

}  // namespace

Result<std::unique_ptr<TrainerWork>> make_background_work(Peer& peer, TrainedModel model) try {
  return std::unique_ptr<TrainerWork>(std::make_unique<BackgroundWork>(peer, std::move(model)));
} catch (const std::system_error& refusal) {
  return Error(ErrorCode::io, "Cannot start the averaging thread (" + refusal.code().message() +
                                  "): raise the limit with 'ulimit -u'.");
}

}  // namespace moshpit
