#include "auto/auto_driver.hpp"

#include <iterator>

namespace moshpit {
namespace {

// Reports of steps that were made while the caller was away; older ones are dropped.
constexpr std::size_t most_kept_reports = 64;

}  // namespace

void AutoDriver::after_batch(double samples) {
  training_.add_batch(samples, host_.run().now);
  exchange();
}

void AutoDriver::exchange() {
  const Time now = host_.run().now;
  training_.meter().training_paused({now, host_.waited_for_core()});
  std::size_t packed = 0;
  const Duration took =
      host_.measure(AutoHost::Side::training, [&] { packed = training_.exchange(now); });
  training_.meter().exchanged(took, packed);
  training_.meter().training_resumed({host_.run().now, host_.waited_for_core()});
  if (training_.due_at(host_.run())) host_.wake_averaging_side();
}

bool AutoDriver::must_wait() { return is_running_ && training_.must_wait(host_.run()); }

std::vector<StepReport> AutoDriver::take_reports() {
  std::deque<StepReport> taken = std::exchange(reports_, {});
  return {std::make_move_iterator(taken.begin()), std::make_move_iterator(taken.end())};
}

std::optional<StepReport> AutoDriver::take_oldest_report() {
  if (reports_.empty()) return std::nullopt;
  StepReport report = std::move(reports_.front());
  reports_.pop_front();
  return report;
}

AutoDriver::Wait AutoDriver::advance() {
  while (true) {
    while (auto outcome = host_.take_outcome()) {
      settle_step(*std::move(outcome));
      ++steps_ended_;
    }
    if (!is_running_) return {};
    const RunSeen run = host_.run();
    if (training_.is_over(run)) return wait_to_close(run);
    const std::optional<Time> due = training_.due_at(run);
    if (!due || *due > run.now) return {due};
    begin_step(run);
  }
}

// The other peers do not wait for a long batch or a validation of this one.
AutoDriver::Wait AutoDriver::wait_to_close(const RunSeen& run) {
  const std::optional<Duration> wait = training_.wait_before_closing(run);
  if (!wait) return {};
  if (!closes_at_) host_.works_for(*wait);
  const Time due = closes_at_.value_or(run.now + *wait);
  closes_at_ = due;
  return {due, due <= run.now};
}

void AutoDriver::begin_step(const RunSeen& run) {
  StepRequest request;
  beginning_ = host_.measure(AutoHost::Side::averaging, [&] { request = training_.begin(run); });
  ++steps_begun_;
  host_.begin_step(std::move(request));
}

void AutoDriver::settle_step(Result<StepOutcome> outcome) {
  if (!outcome) {
    if (host_.leave()) {
      training_.mishaps().warnings.add(
          {"refused",
           "This peer leaves the run, because it cannot average. " + outcome.error().message()});
    }
    stop();
    return training_.end_turn({}, {});
  }
  StepReport report = outcome->report;
  const Duration computing = beginning_ + settling_;
  settling_ = host_.measure(AutoHost::Side::averaging, [&] {
    bool has_free_core = false;
    host_.beside_training([&] {
      has_free_core = host_.has_free_core();
      training_.prepare_end_of_turn(*outcome);
    });
    training_.meter().set_has_free_core(has_free_core);
    training_.end_turn(*std::move(outcome), computing);
    const bool was_loaded = training_.take_up_arrival(host_.run().now);
    if (was_loaded || report.step > 0) host_.state_changed(report, was_loaded);
  });
  tell_of(std::move(report));
}

void AutoDriver::tell_of(StepReport report) {
  const bool is_outside = training_.is_outside();
  if (is_outside != std::exchange(was_outside_, is_outside) && !training_.is_over(host_.run())) {
    news_.emplace_back(is_outside
                           ? "This machine's link is much slower than the others'. It now averages "
                             "less often, through one other peer, so that nobody waits for it."
                           : "This machine takes part in every average again.");
  }
  const std::optional<Cadence> cadence = training_.cadence();
  if (report.rounds.empty() || !cadence) return;
  if (auto line = cadence_news_.note(*cadence)) news_.push_back(*std::move(line));
  reports_.push_back(std::move(report));
  if (reports_.size() > most_kept_reports) reports_.pop_front();
}

}  // namespace moshpit
