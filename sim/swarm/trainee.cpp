#include "sim/swarm/trainee.hpp"

#include <algorithm>
#include <utility>

#include "auto/auto_checkpoint.hpp"
#include "train/checkpoint_notes.hpp"

namespace moshpit::sim {
namespace {

using namespace std::chrono_literals;

constexpr Duration joining_takes = 60s;

}  // namespace

Trainee::Trainee(Host& host, TraineeOptions options, Study& study)
    : loop_(host.loop()),
      options_(std::move(options)),
      study_(study),
      participant_(host.loop(), host.transport(), host.credentials(), options_.membership),
      begin_(host.loop()),
      averaged_(host.loop()),
      tasks_(host.loop()) {
  tasks_.spawn(live());
}

Task<> Trainee::live() {
  co_await join();
  if (!joined_) co_return;
  if (is_founding()) co_await begin_.wait();  // no deadline: training begins when all have come
  tasks_.spawn(participant_.follow_progress());
  make_training();
  co_await take_up();
  Task<> training = auto_ ? auto_->train() : train();
  co_await training;
  if (!study_.is_over()) co_await finish();
  finished_ = true;
}

void Trainee::make_training() {
  if (options_.plan.mode == TrainingMode::automatic) {
    auto_.emplace(participant_, options_.plan, study_,
                  [this](const StepReport& report) { step_settled(report, report.duration); });
    training_ = shared_state_of(auto_->training());
    return;
  }
  inline_.emplace(options_.plan, study_.trained(), participant_.averager().steps_begun(),
                  Training::Standing::level, loop_.now());
  training_ = shared_state_of(*inline_);
}

Task<> Trainee::join() {
  if (options_.entrance.empty()) {
    participant_.found(options_.plan, options_.place, saved_step());
    joined_ = true;
    co_return;
  }
  Application application;
  application.addresses = options_.entrance;
  application.place = options_.place;
  const Time deadline = loop_.now() + joining_takes;
  const auto entered = co_await participant_.join(std::move(application), deadline);
  joined_ = entered.ok();
}

Checkpoint Trainee::checkpoint() {
  const TrainedModel model = study_.trained();
  const RunPlan& plan = options_.plan;
  CheckpointSource source =
      auto_ ? checkpoint_of(auto_->training(), model, plan) : checkpoint_of(*inline_, model, plan);
  source.head.plan = plan;
  source.head.step = training_->step_of_state();
  return collected(source);
}

// As TrainingPeer::resume(). False if the run has gone on.
bool Trainee::resume(const Checkpoint& saved) {
  load_optimizer_state(saved, study_.trained());
  load_state(saved, *training_);
  if (participant_.averager().newest_step() > saved.step) return false;
  training_->continue_period(partial_period_in(saved), local_parameters_in(saved));
  if (auto_) participant_.note_replica(replica());
  participant_.offer_state(saved.step, HashedState(training_->state()), training_->work(),
                           training_->position());
  return true;
}

Task<> Trainee::take_up() {
  if (options_.checkpoint && resume(*options_.checkpoint)) co_return;
  if (is_founding()) {
    participant_.offer_state(0, HashedState(training_->state()));
    if (auto_) participant_.note_replica(replica());
    co_return;
  }
  if (auto_) {
    RunState own = training_->run_state(saved_step(), training_->state_to_offer());
    const Review review = co_await participant_.catch_up(std::move(own));
    training_->set_outside(review.is_outside);
    if (review.run_state) co_return take_up_from(*review.run_state);
  }
  const Time deadline = loop_.now() + joining_takes;
  const auto state = co_await participant_.download_state(deadline);
  take_up_from(state);
}

void Trainee::take_up_from(const Result<RunState>& state) {
  const std::uint64_t steps = participant_.averager().steps_begun();
  if (!state) {
    return training_->load_state(training_->state(), steps, Training::Standing::newcomer, 0);
  }
  training_->take_up(*state);
  if (training_->is_outside()) return;
  if (auto_)
    participant_.note_replica(training_->run_state(state->step, training_->state_to_offer()));
  participant_.offer_state(state->step, HashedState(state->values), state->work, state->position);
}

RunState Trainee::replica() {
  return training_->run_state(training_->steps_begun(), training_->state_to_offer());
}

Task<> Trainee::train() {
  while (!training_->is_over(run()) && !study_.is_over()) {
    const Duration pause = study_.pause();
    if (pause > Duration{0}) co_await loop_.sleep_for(pause);
    const double samples = co_await compute_batch();
    add_batch(samples);
    co_await settle_where_it_must();
    // As Trainer::after_batch().
    for (int tries = 0; tries < 2 && inline_->is_due(run()); ++tries) {
      begin_step(inline_->begin(run()));
      co_await settle_where_it_must();
    }
  }
}

Task<double> Trainee::compute_batch() {
  const int parts = study_.parts();
  const Duration takes = study_.takes() / parts;
  double samples = 0;
  const Duration away = inline_->goes_on_within_batch() ? takes : takes * parts;
  for (int part = 1; part <= parts; ++part) {
    if (part == 1 || inline_->goes_on_within_batch()) participant_.averager().works_for(away);
    co_await loop_.sleep_for(takes);
    samples += study_.work();
    if (part < parts && inline_->goes_on_within_batch()) go_on_within_batch();
  }
  co_return samples;
}

// As Trainer::within_batch().
void Trainee::go_on_within_batch() {
  if (outcome_) settle();
  if (inline_->is_due(run())) begin_step(inline_->begin(run()));
}

void Trainee::add_batch(double samples) {
  inline_->add_batch(samples);
  study_.batch_added();
  speed_.worked(samples, study_.takes());
  participant_.note_work(inline_->fresh_samples(), speed_.samples_per_second());
}

Task<> Trainee::settle_where_it_must() {
  if (inline_->must_wait()) co_await averaged_.wait();  // ends with its rounds
  if (outcome_) settle();
}

Training::Run Trainee::run() {
  return {participant_.averager().newest_step(), participant_.run_progress().reached, loop_.now()};
}

void Trainee::begin_step(StepRequest request) {
  study_.handed_over(request);
  averaged_.reset();
  tasks_.spawn(average(std::move(request), study_.delay()));
}

Task<> Trainee::average(StepRequest request, Duration delay) {
  const Time began = loop_.now();
  if (delay > Duration{0}) co_await loop_.sleep_for(delay);
  auto outcome = co_await participant_.average(std::move(request));
  outcome_ = std::move(outcome);
  took_ = loop_.now() - began;
  averaged_.set();
}

void Trainee::settle() {
  const StepReport report = outcome_->report;
  training_->settle(*std::exchange(outcome_, std::nullopt));
  step_settled(report, took_);
}

void Trainee::step_settled(const StepReport& report, Duration took) {
  auto settled = training_->take_settled();
  const bool is_stale_end = training_->is_final({report.step, {}}) && !training_->has_final_state();
  const bool is_level =
      training_->standing() == Training::Standing::level && !training_->is_outside();
  if (!is_stale_end && (settled || is_level)) {
    offer(settled ? std::vector{*std::move(settled)} : training_->state_to_offer());
  }
  if (inline_) participant_.note_work(inline_->fresh_samples(), speed_.samples_per_second());
  study_.settled(report, took);
}

void Trainee::offer(std::vector<Values> parts) {
  const std::uint64_t step = training_->steps_begun();
  if (options_.hashes_on_demand) {
    participant_.defer_state(training_->run_state(step, std::move(parts)),
                             [this](const RunState& state) { tasks_.spawn(hash(state)); });
    return;
  }
  if (auto_) participant_.note_replica(replica());
  participant_.offer_state(step, *HashedState::unless_stopped(std::move(parts), {}, {}),
                           training_->work(), training_->position());
}

Task<> Trainee::hash(RunState state) {
  co_await loop_.sleep_for(1ms);  // the donor expects the result after its call has returned
  if (auto hashed = HashedState::unless_stopped(state.more, {}, {})) {
    participant_.donor().hashed(state, *std::move(hashed));
  }
}

Task<> Trainee::finish() {
  if (auto_) auto_->training().prepare_closing();
  if (inline_ && inline_->is_under_way()) co_await settle_one();
  if (training_->can_join_the_closing(run())) {
    const Time deadline = loop_.now() + joining_takes;
    co_await participant_.meet(options_.plan.steps, deadline);
    while (begin_closing()) co_await settle_one();
  }
  if (!training_->has_final_state()) co_await take_up_the_end();
  if (auto_) auto_->training().take_final_model();
}

Task<> Trainee::take_up_the_end() {
  const Time deadline = loop_.now() + (training_->is_outside() ? 10 : 1) * joining_takes;
  while (training_->is_outside() && !training_->is_final_state_offered(run()) &&
         loop_.now() < deadline) {
    co_await loop_.sleep_for(20ms);
  }
  const auto state = co_await participant_.download_state(deadline);
  if (state && training_->is_final(*state)) take_up_from(state);
}

bool Trainee::begin_closing() {
  auto request = training_->begin_closing(run());
  if (!request) return false;
  begin_step(*std::move(request));
  return true;
}

Task<> Trainee::settle_one() {
  co_await averaged_.wait();  // ends with its rounds
  settle();
}

}  // namespace moshpit::sim
