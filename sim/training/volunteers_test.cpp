// Volunteers: simulated homes behind NAT that train in auto mode, and one helper. Their uplinks
// have 0.5 to 20 Mbit/s, every fourth one is relayed, and the model has 0.5M parameters. So an
// average takes about a second, and the model in fp32 up to half a minute.
#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <gtest/gtest.h>
#include <memory>
#include <vector>

#include "base/hash.hpp"
#include "peer/helper_peer.hpp"
#include "sim/swarm/trainee.hpp"
#include "sim/training/stand_in_charge.hpp"
#include "sim/training/stand_in_model.hpp"

namespace moshpit::sim {
namespace {

using namespace std::chrono_literals;

constexpr std::array<double, 16> home_uplinks{4, 2,   10, 1,  4, 2, 20, 1,
                                              2, 0.5, 4,  10, 1, 2, 4,  0.5};
constexpr std::array home_steps{1000ms, 1000ms, 1500ms, 1000ms, 2000ms};
constexpr double megabit = 125e3;  // bytes

Membership of_volunteers() { return {RunId{sha256(as_bytes("homes"))}, to_bytes("secret"), true}; }

// The founder has no entrance, so it must dial the helper itself.
struct FounderLink {
  FounderLink(Network& network, const Address& helper) : tasks(network.loop()) {
    tasks.spawn(dial(network, helper));
  }
  static Task<> dial(Network& network, Address helper) {
    const Time deadline = network.loop().now() + 10s;
    [[maybe_unused]] const auto linked = co_await network.connect_to(helper, deadline);
  }

  TaskGroup tasks;
};

class Volunteers {
 public:
  explicit Volunteers(std::uint64_t seed);
  ~Volunteers();

  // The first one starts the run.
  void add_home();
  void run_for(Duration duration) { world_.run_until(world_.now() + duration); }
  void cut_off(std::size_t home, Duration duration);
  // Runs for so long, and returns the period of the median home in seconds.
  double measure_period(Duration duration);
  // In that time, between two averages of one fragment at the first home.
  double longest_wait() const;

 private:
  struct Home;

  StandInData data_;
  std::vector<std::unique_ptr<Home>> homes_;  // they outlive the world's trainees
  World world_;
};

struct Volunteers::Home final : Study {
  Home(StandInData& data, Duration step, Random own)
      : random(own), model(data, false, random.fork()), local_step(step) {}

  TrainedModel trained() override { return model.trained(); }
  Duration takes() override { return from_seconds(seconds(local_step) + 0.05 * random.unit()); }
  double work() override { return 8; }
  void settled(const StepReport& report, Duration /*took*/) override {
    if (!report.rounds.empty() && report.rounds[0].view.count() > 1)
      averages.push_back(report.rounds[0].ended);
  }

  Random random;
  StandInModel model;
  Duration local_step;
  std::uint32_t fragments = 0;
  std::vector<Time> averages;
};

Volunteers::Volunteers(std::uint64_t seed)
    : data_(stand_in_scale << 19U, Random(seed)),
      world_(seed, {.latency_min = 20ms,
                    .latency_max = 60ms,
                    .bytes_per_second = 100 * megabit,
                    .frames_flow = true}) {
  Host& host = world_.add_host({});
  host.start<HelperPeer>(
      host.loop(), host.transport(), host.credentials(),
      HelperPeer::Options{of_volunteers().run, of_volunteers().secret, {host.address()}});
}

Volunteers::~Volunteers() = default;

void Volunteers::add_home() {
  const std::size_t index = homes_.size();
  const double up = home_uplinks.at(index % home_uplinks.size());
  Host& host = world_.add_host({.outbound_only = true,
                                .bytes_per_second_up = up * megabit,
                                .bytes_per_second_down = std::clamp(5 * up, 5.0, 30.0) * megabit,
                                .keeps_ports = index % 4 != 3});
  Home& home = *homes_.emplace_back(std::make_unique<Home>(
      data_, home_steps.at(index % home_steps.size()), world_.random().fork()));
  TraineeOptions options;
  options.membership = of_volunteers();
  options.plan = plan_for(home.trained(), TrainingMode::automatic);
  options.plan.steps = steps_for(options.plan, 1'000'000);
  options.begins_with_the_run = index == 0;
  options.hashes_on_demand = true;
  if (index > 0) options.entrance = {world_.host(0).address()};
  home.fragments = options.plan.fragments;
  auto& trainee = host.start<Trainee>(host, std::move(options), home);
  if (index == 0)
    host.start<FounderLink>(trainee.participant().network(), world_.host(0).address());
  trainee.begin();
}

void Volunteers::cut_off(std::size_t home, Duration duration) {
  for (std::size_t i = 0; i <= homes_.size(); ++i) {
    if (i != home + 1) world_.cut(world_.host(home + 1), world_.host(i));
  }
  world_.at(world_.now() + duration, [this] { world_.heal(); });
}

double Volunteers::measure_period(Duration duration) {
  for (const auto& home : homes_) home->averages.clear();
  run_for(duration);
  std::vector<double> periods;
  periods.reserve(homes_.size());
  for (const auto& home : homes_) {
    const auto averages = static_cast<double>(home->averages.size());
    periods.push_back(seconds(duration) * home->fragments / std::max(1.0, averages));
  }
  std::ranges::sort(periods);
  return periods[periods.size() / 2];
}

double Volunteers::longest_wait() const {
  const Home& home = *homes_.front();
  Duration longest{0};
  for (std::size_t i = home.fragments; i < home.averages.size(); ++i)
    longest = std::max(longest, home.averages[i] - home.averages[i - home.fragments]);
  return seconds(longest);
}

void add_homes(Volunteers& homes, int count) {
  for (int i = 0; i < count; ++i) {
    homes.add_home();
    homes.run_for(7s);
  }
}

TEST(Volunteers, HomesThatJoinOneByOneKeepAveraging) {
  for (const std::uint64_t seed : {2, 4}) {
    Volunteers homes(seed);
    add_homes(homes, 9);
    EXPECT_LT(homes.measure_period(20s), 3) << seed;
  }
}

TEST(Volunteers, AnOutageAmongNewcomersStartsNoChainOfMerges) {
  Volunteers homes(3);
  add_homes(homes, 6);
  homes.cut_off(1, 10s);
  add_homes(homes, 4);
  EXPECT_LT(homes.measure_period(20s), 3);
}

TEST(Volunteers, ManyHomesDoNotWaitForOneThatReturns) {
  Volunteers homes(1);
  add_homes(homes, 12);
  homes.run_for(15s);
  homes.cut_off(9, 12s);
  EXPECT_LT(homes.measure_period(45s), 3);
  EXPECT_LT(homes.longest_wait(), 5);
}

}  // namespace
}  // namespace moshpit::sim
