#include "sim/training/auto_fleet.hpp"

#include <algorithm>

#include "base/hash.hpp"

namespace moshpit::sim {

class AutoFleet::Machine final : public Study {
 public:
  Machine(const FleetOptions& options, std::size_t index, Random random)
      : model(options.model ? options.model(random.fork())
                            : std::make_unique<StudentModel>(options.seed, random.fork())),
        random_(random),
        speed_(options.speeds[index]),
        batch_(options.batches.empty() ? FleetModel::batch_size : options.batches[index]),
        pauses_a_step_(index > 0 ? options.pauses_a_step : 0),
        time_of_a_value_(options.time_of_a_value),
        pause_(options.pause) {}

  TrainedModel trained() override { return model->trained(); }
  // Steps vary by a tenth, so that the peers do not stay in phase.
  Duration takes() override {
    return from_seconds(seconds(FleetOptions::local_step) / speed_ * (0.95 + 0.1 * random_.unit()));
  }
  Duration pause() override {
    if (pause_) return pause_();
    const bool pauses = pauses_a_step_ > 0 && random_.chance(pauses_a_step_);
    return pauses ? 50 * FleetOptions::local_step : Duration{0};
  }
  Duration time_of_pass(std::size_t values) override {
    return time_of_a_value_ * static_cast<Duration::rep>(values);
  }
  double work() override {
    model->compute_gradients();
    samples += batch_;
    return batch_;
  }
  void settled(const StepReport& report, Duration) override {
    if (on_step) on_step(report);
  }

  std::unique_ptr<FleetModel> model;
  std::function<void(const StepReport&)> on_step;
  double samples = 0;

 private:
  Random random_;
  double speed_;
  double batch_;
  double pauses_a_step_;
  Duration time_of_a_value_;
  std::function<Duration()> pause_;
};

NetworkModel slow_links() {
  return {.latency_min = std::chrono::milliseconds(24),
          .latency_max = std::chrono::milliseconds(26),
          .bytes_per_second = 12.5e6,
          .bulk_weight = 440};
}

AutoFleet::AutoFleet(const FleetOptions& options)
    : world_(options.seed, options.network), membership_(options.membership) {
  for (std::size_t i = 0; i < options.speeds.size(); ++i) {
    machines_.push_back(std::make_unique<Machine>(options, i, world_.random().fork()));
    if (options.on_step)
      machines_.back()->on_step = std::bind_front(options.on_step, trainees_.size());
    TraineeOptions own;
    own.membership = {RunId{sha256(as_bytes("fleet"))}, to_bytes("secret"), false};
    own.plan = plan_for(machines_.back()->trained(), TrainingMode::automatic);
    own.plan.steps = steps_for(own.plan, options.steps);
    if (options.samples > 0) own.plan = with_samples(own.plan, options.samples);
    own.plan.largest_group = options.largest_group;
    own.plan.grid = Grid::fitting(options.speeds.size(), options.largest_group);  // as min_peers
    if (membership_) own.membership = membership_(i);
    common_ = own;
    own.begins_with_the_run = true;
    if (!trainees_.empty()) own.entrance = {world_.host(0).address()};
    const bool is_last = machines_.size() == options.speeds.size();
    const double rate =
        options.network.bytes_per_second * (is_last ? options.speed_of_last_link : 1);
    HostOptions machine{.bytes_per_second_up = rate, .bytes_per_second_down = rate};
    if (!options.sites.empty())
      machine.gateway = static_cast<std::uint32_t>(options.speeds.size()) + options.sites[i];
    Host& host = world_.add_host(machine);
    trainees_.push_back(&host.start<Trainee>(host, std::move(own), *machines_.back()));
  }
  for (std::size_t i = 0; i < options.sites.size(); ++i) world_.add_host(options.gateway);
  world_.run_until([this] { return std::ranges::all_of(trainees_, &Trainee::is_placed); },
                   Time{} + std::chrono::seconds(20));
  for (Trainee* const trainee : trainees_) trainee->begin();
}

AutoFleet::~AutoFleet() = default;

void AutoFleet::replace(std::size_t index, std::optional<std::size_t> entrance) {
  TraineeOptions own = common_;
  if (membership_) own.membership = membership_(index);
  own.entrance = {world_.host(entrance.value_or((index + 1) % trainees_.size())).address()};
  Host& host = world_.host(index);
  if (host.running()) host.crash();
  host.restart_anew();
  trainees_[index] = &host.start<Trainee>(host, std::move(own), *machines_[index]);
}

bool AutoFleet::finish() {
  return world_.run_until([this] { return std::ranges::all_of(trainees_, &Trainee::is_finished); },
                          world_.now() + std::chrono::hours(1));
}

double AutoFleet::samples() const {
  double sum = 0;
  for (const auto& machine : machines_) sum += machine->samples;
  return sum;
}

double AutoFleet::samples_of(std::size_t index) const { return machines_[index]->samples; }

const FleetModel& AutoFleet::model(std::size_t index) const { return *machines_[index]->model; }

}  // namespace moshpit::sim
