#include "net/bandwidth_probe.hpp"

#include <gtest/gtest.h>

#include "test/support/network_test_swarm.hpp"

namespace moshpit {
namespace {

using namespace std::chrono_literals;

class Prober {
 public:
  explicit Prober(sim::Host& host) : member(host), probe_(member.network), tasks_(host.loop()) {}

  std::optional<double> measure(sim::World& world, const Prober& other, ProbeDirection direction) {
    tasks_.spawn(run(other.member.contact(), direction));
    world.run_until([this] { return tasks_.running() == 0; }, world.now() + 1min);
    return rate_;
  }

  Member member;

 private:
  Task<> run(Contact other, ProbeDirection direction) {
    const auto rate = co_await measure_bandwidth(member.network, other, direction);
    rate_ = rate;
  }

  BandwidthProbe probe_;
  std::optional<double> rate_;
  TaskGroup tasks_;
};

Prober& add_prober(sim::World& world, const sim::HostOptions& options = {}) {
  sim::Host& host = world.add_host(options);
  return host.start<Prober>(host);
}

TEST(BandwidthProbe, MeasuresEachDirectionAndMovesLittleOnASlowLink) {
  sim::World world(1, {.latency_min = 20ms, .latency_max = 20ms});
  Prober& server = add_prober(world);
  Prober& home = add_prober(world, {.bytes_per_second_up = 2e5, .bytes_per_second_down = 4e6});
  home.member.connect(server.member.contact());
  world.run_until(world.now() + 1s);
  EXPECT_NEAR(home.measure(world, server, ProbeDirection::upload).value_or(0), 2e5, 3e4);
  EXPECT_LT(home.member.network.counters().bytes_sent, 2 * BandwidthProbe::block_size);
  EXPECT_NEAR(home.measure(world, server, ProbeDirection::download).value_or(0), 4e6, 6e5);
}

TEST(BandwidthProbe, ServesNoMoreThanItsBudget) {
  sim::World world(1);
  Prober& server = add_prober(world);
  Prober& eager = add_prober(world);
  const Time began = world.now();
  for (int i = 0; i < 20; ++i) eager.measure(world, server, ProbeDirection::download);
  const double mebibytes =
      static_cast<double>(server.member.network.counters().bytes_sent) / (1 << 20);
  EXPECT_GT(mebibytes, 31);
  EXPECT_LT(mebibytes, 32.1 + seconds(world.now() - began));
  world.run_until(world.now() + 10s);
  EXPECT_TRUE(eager.measure(world, server, ProbeDirection::download));
}

}  // namespace
}  // namespace moshpit
