#include "lab/experiment/training/survival.hpp"

#include <algorithm>
#include <memory>
#include <numeric>
#include <utility>

#include "base/assert.hpp"
#include "base/hash.hpp"
#include "lab/experiment/training/image_study.hpp"
#include "sim/swarm/entrances.hpp"

namespace moshpit {
namespace {

using namespace std::chrono_literals;

constexpr Duration new_one_comes_after = 2s;
constexpr Duration coming_takes = 300s;
constexpr double last_share = 0.05;
constexpr double earlier = 0.25;  // of the run
constexpr float momentum = 0.9f;

// A newcomer that has no state of the run yet does not count as one of its peers.
bool knows_the_run(const sim::Trainee* trainee) {
  return trainee && trainee->trains() && trainee->training().local_steps() > 0 &&
         trainee->training().standing() != Training::Standing::newcomer;
}

class Survival {
 public:
  Survival(const SurvivalPlan& plan, const Dataset& data)
      : plan_(plan),
        data_(data),
        course_{.seed = plan.seed,
                .batch = plan.batch,
                .rate = static_cast<float>(plan.rate),
                .optimizer = {.momentum = momentum, .nesterov = true},
                .batch_takes = plan.batch_takes},
        mlp_(MlpShape{data.pixels(), plan.hidden, data.classes}),
        peers_(plan.peers),
        world_(plan.seed) {}

  SurvivalOutcome run(const std::function<bool(double)>& done);

 private:
  struct Peer {
    std::unique_ptr<ImageStudy> study;
    sim::Trainee* trainee = nullptr;  // null while there is none
  };

  // At the test loss of one peer after the other: what is asked for is that of any of them.
  struct Looks {
    std::size_t made = 0;
    std::vector<double> losses;  // that they found

    double mean() const {
      return std::accumulate(losses.begin(), losses.end(), 0.0) /
             static_cast<double>(losses.size());
    }
  };

  RunPlan run_plan();
  void gather_everybody();
  void start(std::size_t index, bool late);
  void kill_one();
  void look_at_one(Looks& looks) const;
  std::uint64_t samples_wanted() const { return plan_.peers * plan_.batches * plan_.batch; }
  double share() const {
    return static_cast<double>(samples_) / static_cast<double>(samples_wanted());
  }

  const SurvivalPlan& plan_;
  const Dataset& data_;
  const ImageCourse course_;
  Mlp mlp_;
  std::uint64_t samples_ = 0;
  std::vector<Peer> peers_;  // their studies outlive the world, which owns the trainees
  sim::World world_;
  std::uint64_t lives_ = 0;
  std::uint64_t kills_ = 0;
};

RunPlan Survival::run_plan() {
  RunPlan plan = plan_for(peers_.front().study->trained(), plan_.mode);
  plan.grid = Grid::fitting(plan_.peers, 16);
  plan.model = "survival";
  plan.period = plan_.period;
  if (plan_.mode == TrainingMode::moshpit_sgd) plan.overlap = plan_.period;
  plan.outer_momentum = 0.9;  // as DiLoCo has it
  plan.target_batch = static_cast<double>(plan_.peers * plan_.batch * plan_.period);
  return plan;
}

void Survival::start(std::size_t index, bool late) {
  Peer& peer = peers_[index];
  Shard shard(data_.train.size(), index, plan_.peers, plan_.seed);
  shard.reshuffle(plan_.seed + lives_++);  // nobody takes up the order of a dead one
  peer.study = std::make_unique<ImageStudy>(course_, data_, std::move(shard), mlp_, samples_);
  sim::Host& host = world_.host(index);
  sim::TraineeOptions options;
  const RunId run{Hasher().add(as_bytes("survival")).add(plan_.seed).digest()};
  options.membership = {run, to_bytes("the secret of the run"), false};
  options.plan = run_plan();
  if (late) {
    options.entrance = sim::draw_entrances(world_, plan_.peers, [this](std::size_t other) {
      return peers_[other].trainee != nullptr;
    });
  }
  if (!late && index > 0) options.entrance = {world_.host(0).address()};
  if (!late) options.place = index;
  peer.trainee = &host.start<sim::Trainee>(host, std::move(options), *peer.study);
}

void Survival::gather_everybody() {
  for (std::size_t i = 0; i < plan_.peers; ++i) world_.add_host();
  for (std::size_t i = 0; i < plan_.peers; ++i) start(i, false);
  const auto placed = [&] {
    return std::ranges::all_of(peers_, [](const Peer& one) { return one.trainee->is_placed(); });
  };
  const bool came = world_.run_until(placed, world_.now() + coming_takes);
  MOSHPIT_ASSERT(came);
  for (const Peer& peer : peers_) peer.trainee->begin();
}

void Survival::kill_one() {
  const std::size_t victim = world_.random().below(plan_.peers);
  if (!world_.host(victim).running()) return;  // its successor is on its way
  world_.host(victim).crash();
  peers_[victim].trainee = nullptr;
  ++kills_;
  world_.at(world_.now() + new_one_comes_after, [this, victim] {
    world_.host(victim).restart_anew();
    start(victim, true);
  });
}

void Survival::look_at_one(Looks& looks) const {
  const Peer& peer = peers_[looks.made++ % plan_.peers];
  if (knows_the_run(peer.trainee)) looks.losses.push_back(peer.study->test().loss);
}

SurvivalOutcome Survival::run(const std::function<bool(double)>& done) {
  gather_everybody();
  const Time began = world_.now();
  const Duration pause = plan_.kills == 0 ? Duration::max() / 4
                                          : plan_.batch_takes * static_cast<int>(plan_.batches) /
                                                static_cast<int>(plan_.kills);
  Time next_kill = began + pause;
  Looks at_the_end;
  Looks before;
  while (share() < 1 && done(share())) {
    const Time until = std::min(next_kill, world_.now() + plan_.batch_takes);
    world_.run_until(until);
    if (share() >= 1 - last_share) look_at_one(at_the_end);
    if (share() + earlier >= 1 - last_share && share() + earlier < 1) look_at_one(before);
    if (world_.now() < next_kill) continue;
    if (kills_ < plan_.kills) kill_one();
    next_kill += pause;
  }
  SurvivalOutcome outcome;
  outcome.last_loss = at_the_end.mean();
  outcome.earlier_loss = before.mean();
  outcome.samples = std::min(samples_, samples_wanted());
  outcome.kills = kills_;
  for (const Peer& peer : peers_) {
    if (!peer.trainee || !peer.trainee->participant().is_member()) continue;
    const std::uint64_t steps = peer.trainee->participant().averager().steps_begun();
    outcome.averaging_steps = std::max(outcome.averaging_steps, steps);
  }
  outcome.virtual_seconds = seconds(world_.now() - began);
  return outcome;
}

}  // namespace

SurvivalOutcome run_survival(const SurvivalPlan& plan, const Dataset& data,
                             const std::function<bool(double)>& done) {
  return Survival(plan, data).run(done);
}

}  // namespace moshpit
