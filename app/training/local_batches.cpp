#include "app/training/local_batches.hpp"

#include <algorithm>
#include <chrono>
#include <nlohmann/json.hpp>
#include <span>
#include <vector>

#include "models/mlp/schedule.hpp"

namespace moshpit {
namespace {

// Where gradients are what is averaged the trainer adds them up, so that each part is a batch of
// its own: a slow device hears of the others in time.
std::uint32_t size_of_batch(const RunPlan& plan, const TrainingOptions& options) {
  const bool in_parts = plan.mode == TrainingMode::collective && options.micro_batch > 0;
  return in_parts ? std::min(options.batch, options.micro_batch) : options.batch;
}

// In averaging steps, as a part of the run. Trainer::passed() counts otherwise, and a checkpoint
// must continue on the learning-rate curve with which it was written.
double place_in_schedule(const Peer& peer, const Trainer& trainer) {
  const RunPlan& plan = peer.plan();
  if (plan.steps == 0) return 0;
  if (plan.mode == TrainingMode::automatic) return trainer.passed();
  const bool together = plan.mode == TrainingMode::collective;
  auto steps = static_cast<double>(together ? trainer.steps_begun() : peer.newest_step());
  if (plan.mode == TrainingMode::moshpit_sgd && plan.period_time == Duration{0}) {
    const auto since = static_cast<double>(trainer.local_steps() - trainer.local_steps_given());
    steps += std::min(1.0, since * plan.fragments / plan.period);
  }
  return std::min(1.0, steps / static_cast<double>(plan.steps));
}

}  // namespace

LocalBatches::LocalBatches(const Peer& peer, const Assignment& assignment,
                           const TrainingOptions& options, Trainer& trainer, const Output& output,
                           const Interrupt& interrupt)
    : peer_(peer),
      learner_(*assignment.learner),
      settings_(assignment.settings),
      micro_batch_(options.micro_batch),
      size_(size_of_batch(peer.plan(), options)),
      trainer_(trainer),
      output_(output),
      interrupt_(interrupt),
      effort_(options.effort, interrupt),
      outage_(std::chrono::steady_clock::now()) {}

std::optional<double> LocalBatches::compute(const std::function<void(const StepReport&)>& applied) {
  if (micro_batch_ == 0 || micro_batch_ >= size_) return compute_part(size_);
  const std::span<float> gradients = learner_.trained(peer_.plan().mode).gradients;
  std::vector<float> sum(gradients.size());
  double loss = 0;
  double computed = 0;  // a share of the batch
  const std::uint32_t parts = (size_ + micro_batch_ - 1) / micro_batch_;
  std::uint32_t done = 0;
  for (std::uint32_t left = parts; left > 0 && goes_on(); --left) {
    if (done > 0) {
      if (const auto report = trainer_.within_batch()) applied(*report);
    }
    const std::uint32_t size = (size_ - done) / left;  // equal ones are read ahead
    done += size;
    const auto of_part = compute_part(size);
    if (!of_part) continue;
    const double share = static_cast<double>(size) / size_;
    computed += share;
    loss += share * *of_part;
    for (std::size_t k = 0; k < sum.size(); ++k) {
      sum[k] += static_cast<float>(share) * gradients[k];
    }
  }
  if (computed == 0 || done < size_) return std::nullopt;
  const auto whole = static_cast<float>(1 / computed);
  std::ranges::transform(sum, gradients.begin(), [whole](float one) { return whole * one; });
  return loss / computed;
}

// When the run is over the others wait for this peer, and not for long.
bool LocalBatches::goes_on() const {
  return has_data() && !interrupt_.requested() && !trainer_.finished();
}

std::optional<double> LocalBatches::compute_part(std::uint32_t examples) {
  const double loss = learner_.work(examples, rate());
  const std::uint64_t last = peer_.plan().steps;
  // Whoever is called to the last step and does not come is given up soon.
  effort_.rest([this, last] { return last == 0 || peer_.newest_step() < last; });
  return has_read() ? std::optional(loss) : std::nullopt;
}

// Warm-up, then constant for half of the run's clock, then down to zero in a straight line: of the
// schedules tried with eight averaging peers, those that end near zero lost least against one peer.
double LocalBatches::rate() const {
  const double warm =
      std::min(1.0, static_cast<double>(clock() + 1) / std::max(settings_.warm_up, 1.0));
  // The step of a collective run is that of a batch that all make together.
  const bool together = peer_.plan().mode == TrainingMode::collective;
  const double peak = together ? settings_.rate : rate_for(settings_, size_);
  const Schedule schedule{.peak = peak, .hold = 0.5, .total = 1, .decay = Decay::linear};
  return warm * learning_rate(schedule, place_in_schedule(peer_, trainer_));
}

// The run's, in optimizer steps: whoever comes late is no less warm than the others.
std::uint64_t LocalBatches::clock() const {
  const RunPlan& plan = peer_.plan();
  if (plan.mode == TrainingMode::collective) return trainer_.steps_begun();
  if (plan.mode == TrainingMode::automatic) return trainer_.position();
  return std::max(trainer_.local_steps(), trainer_.steps_begun() * plan.period / plan.fragments);
}

// Whether the learner has read anything. If not, its disk has a moment to come back.
bool LocalBatches::has_read() {
  const auto problem = learner_.problem();
  if (problem) {
    output_.event(
        {{"event", "left_out"}, {"peer", peer_.id().text()}, {"problem", problem->message()}});
    output_.say("skipped unreadable data: " + problem->message());
  }
  const bool nothing_read = problem && problem->code() == ErrorCode::io;
  interrupt_.pause(outage_.note(!nothing_read, std::chrono::steady_clock::now()));
  return !nothing_read;
}

Evaluation LocalBatches::evaluate() {
  output_.say("evaluating on the test set");
  const auto goes_on = [this] {
    effort_.rest();
    return !interrupt_.requested();
  };
  Evaluation test = learner_.evaluate(goes_on);
  while (!has_read() && has_data() && !interrupt_.requested()) test = learner_.evaluate(goes_on);
  return test;
}

}  // namespace moshpit
