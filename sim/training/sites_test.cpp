// Sites that share a slow link, and sides that were apart, in simulated runs of auto mode.
#include <gtest/gtest.h>
#include <memory>
#include <numeric>

#include "base/chunk_layout.hpp"
#include "sim/training/auto_fleet.hpp"
#include "test/support/fleet_frames.hpp"
#include "wire/chunk.hpp"
#include "wire/replica_messages.hpp"

namespace moshpit::sim {
namespace {

using namespace std::chrono_literals;

// Its gradient is noise, plus a constant in the block of its machine. So the mean of that block
// counts the steps of that machine which a model holds.
class TallyModel final : public FleetModel {
 public:
  static constexpr std::size_t size = 1U << 16U;

  TallyModel(std::size_t machine, Random random) : machine_(machine), random_(random) {}

  TrainedModel trained() override {
    return {parameters_, gradients_, {}, {}, [this] {
              for (std::size_t i = 0; i < size; ++i) parameters_[i] -= gradients_[i];
            }};
  }
  void compute_gradients() override {
    for (std::size_t i = 0; i < size; i += 64) {
      const std::uint64_t signs = random_.next();
      for (std::size_t bit = 0; bit < 64; ++bit)
        gradients_[i + bit] = static_cast<float>(signs >> bit & 1U) - 0.5F;
    }
    for (std::size_t i = 0; i < block; ++i) gradients_[machine_ * block + i] -= 1;
  }
  const std::vector<float>& parameters() const override { return parameters_; }
  double validation_loss(const std::vector<float>& /*weights*/) const override { return 0; }

  static double steps_in(const std::vector<float>& weights, std::size_t machine) {
    const auto own = std::span(weights).subspan(machine * block, block);
    return std::accumulate(own.begin(), own.end(), 0.0) / block;
  }

 private:
  static constexpr std::size_t block = 512;

  std::size_t machine_;
  Random random_;
  std::vector<float> parameters_ = std::vector<float>(size);
  std::vector<float> gradients_ = std::vector<float>(size);
};

class SitesTest : public ::testing::Test {
 protected:
  // By default, a site's link carries a packed vector in about one local step.
  void start(const std::vector<std::uint32_t>& of_peers, double link = 4e6,
             std::uint64_t seed = 1) {
    sites = of_peers;
    FleetOptions options{.speeds = std::vector(sites.size(), 1.0), .steps = 2000, .sites = sites};
    options.network = {.latency_min = 100us, .latency_max = 300us, .bulk_weight = 50};
    options.gateway = {.bytes_per_second_up = link, .bytes_per_second_down = link};
    options.seed = seed;
    options.gateway.delay = 10ms;
    options.gateway.queue = 50ms;
    options.model = [machine = std::size_t{0}](Random random) mutable {
      return std::make_unique<TallyModel>(machine++, random);
    };
    options.on_step = [this](std::size_t peer, const StepReport& report) {
      if (peer != 0 || report.rounds.empty()) return;
      group = report.rounds[0].view.count();
      steps_of_all += group == sites.size() ? 1 : 0;
      lost += report.rounds[0].lost.size();
    };
    fleet = std::make_unique<AutoFleet>(options);
    fleet->run_for(8s);
    fleet->world().on_delivery(
        [this](Time, const Host& from, const Host& to, ByteView frame) { count(from, to, frame); });
  }

  void count(const Host& from, const Host& to, ByteView frame) {
    const auto chunk = decode_chunk(frame);
    const auto part = fleet_message_in<StepPart>(frame);
    if (part && site_of(from) == 0 && site_of(to) != 0)
      values_out += part->chunks.size() * ChunkLayout(TallyModel::size / 4).chunk_elements();
    if (chunk && chunk->header.codec == Codec::fp32) {
      fp32_values += chunk->header.elements;
      repaired += chunk->header.weight > 0 ? chunk->header.elements : 0;
    }
    const auto update =
        frame.size() > envelope_size ? decode_piece_update(payload_of(frame)) : std::nullopt;
    if (update) fp32_values += update->values.size() / sizeof(float);
  }

  std::uint32_t site_of(const Host& host) const {
    std::size_t peer = 0;
    while (&fleet->world().host(peer) != &host) ++peer;
    return sites[peer];
  }

  // How often each value leaves the first site in a period.
  double crossings() {
    values_out = steps_of_all = 0;
    fleet->run_for(10s);
    return 4.0 * static_cast<double>(values_out) / TallyModel::size /
           static_cast<double>(steps_of_all);
  }

  void cut_off_from(std::size_t border, Duration lasts, const std::function<void()>& halfway = {}) {
    std::vector<Host*> below;
    std::vector<Host*> others;
    for (std::size_t i = 0; i < sites.size(); ++i)
      (i < border ? below : others).push_back(&fleet->world().host(i));
    fleet->world().split(below, others);
    fleet->run_for(lasts / 2);
    if (halfway) halfway();
    fleet->run_for(lasts / 2);
    fleet->world().heal();
  }

  // Of the last machine's work since then, over that of the first.
  double share_of_last(const std::vector<float>& before) const {
    const auto gained = [&](std::size_t machine) {
      return TallyModel::steps_in(weights(), machine) - TallyModel::steps_in(before, machine);
    };
    return gained(sites.size() - 1) / gained(0);
  }

  std::vector<float> weights() const { return fleet->peer(0).state(); }

  std::vector<std::string> warnings_of(std::size_t peer) const {
    return Warnings(fleet->peer(peer).auto_training().mishaps().warnings).take();
  }

  std::vector<std::uint32_t> sites;
  std::unique_ptr<AutoFleet> fleet;
  std::size_t group = 0;
  std::size_t steps_of_all = 0;
  std::size_t lost = 0;
  std::size_t values_out = 0;
  std::size_t fp32_values = 0;
  std::size_t repaired = 0;  // those of them that had a weight in a round
};

TEST_F(SitesTest, AValueCrossesTheLinkOnceAndBothSitesCountAlike) {
  start({0, 0, 0, 0, 1, 1, 1, 1});
  const std::vector<float> before = weights();
  EXPECT_NEAR(crossings(), 1, 0.1);
  EXPECT_NEAR(share_of_last(before), 1, 0.2);
  EXPECT_EQ(lost, 0U);
}

TEST_F(SitesTest, SitesMayDifferInSizeAndLoseAnyMachine) {
  start({0, 0, 0, 0, 0, 1, 1, 1});
  EXPECT_NEAR(crossings(), 1, 0.1);
  for (const std::size_t peer : {5, 1}) {
    fleet->replace(peer);
    fleet->run_for(15s);
  }
  EXPECT_EQ(group, 8U);
  EXPECT_NEAR(crossings(), 1, 0.1);
}

TEST_F(SitesTest, ASiteThatJoinsLaterBecomesAMember) {
  start({0, 0, 1, 1}, 1.5e6);
  for (const std::size_t peer : {2, 3}) fleet->world().host(peer).crash();
  fleet->run_for(5s);
  for (const std::size_t peer : {2, 3}) fleet->replace(peer, 0);
  fleet->run_for(45s);
  EXPECT_EQ(group, 4U);
  const std::vector<float> before = weights();
  fleet->run_for(15s);
  EXPECT_NEAR(share_of_last(before), 1, 0.2);
}

TEST_F(SitesTest, ASiteFetchesTheModelOverItsLinkOnce) {
  start({0, 0, 0, 0, 1, 1, 1, 1}, 2e6);
  for (const std::size_t peer : {4, 5, 6, 7}) fleet->world().host(peer).crash();
  fleet->run_for(25s);
  double copies = 0;
  fleet->world().on_delivery([&](Time, const Host& from, const Host& to, ByteView frame) {
    fp32_values = 0;
    if (site_of(from) != site_of(to)) count(from, to, frame);
    copies += static_cast<double>(fp32_values) / TallyModel::size;
  });
  for (const std::size_t peer : {4, 5, 6, 7}) {
    fleet->replace(peer, 0);
    fleet->run_for(500ms);
  }
  fleet->run_for(30s);
  EXPECT_EQ(group, 8U);
  EXPECT_GE(copies, 1);
  EXPECT_LT(copies, 1.25);

  copies = 0;
  fleet->replace(7, 0);
  fleet->run_for(10s);
  EXPECT_EQ(group, 8U);
  EXPECT_LT(copies, 0.25) << "its site has the model";
}

TEST_F(SitesTest, NewcomersToALonePeerDownloadTheModelOnce) {
  start({0, 1, 2, 3, 4, 5, 6, 7});
  for (std::size_t peer = 1; peer < 8; ++peer) fleet->world().host(peer).crash();
  fleet->run_for(25s);
  for (std::size_t peer = 1; peer < 8; ++peer) {
    fleet->replace(peer, 0);
    fleet->run_for(20ms);
  }
  fleet->run_for(20s);
  EXPECT_EQ(group, 8U);
  EXPECT_EQ(fp32_values, 0U) << "beside the downloads";
}

// The downloads fill the members' links.
class CrowdTest : public SitesTest, public ::testing::WithParamInterface<std::uint64_t> {};
INSTANTIATE_TEST_SUITE_P(Seeds, CrowdTest, ::testing::Values(1, 2, 3, 4, 15));

TEST_P(CrowdTest, NewcomersToARunningGroupPassTheModelOn) {
  start({0, 1, 2, 3, 4, 5, 6, 7, 8, 9}, 4e6, GetParam());
  for (std::size_t peer = 2; peer < 10; ++peer) fleet->world().host(peer).crash();
  fleet->run_for(25s);
  std::size_t from_members = 0;
  fleet->world().on_delivery([&](Time, const Host& from, const Host& to, ByteView frame) {
    const std::size_t before = fp32_values;
    count(from, to, frame);
    if (site_of(from) < 2) from_members += fp32_values - before;
  });
  for (std::size_t peer = 2; peer < 10; ++peer) {
    fleet->replace(peer, 0);
    fleet->run_for(20ms);
  }
  lost = 0;
  fleet->run_for(20s);
  EXPECT_GE(from_members, TallyModel::size);
  EXPECT_LT(from_members, 4 * TallyModel::size);
  EXPECT_EQ(lost, 0U);
  EXPECT_EQ(group, 10U);
}

TEST_F(SitesTest, AMachineThatJoinsOneSideCostsNeitherSideItsWork) {
  start({0, 0, 1, 1}, 4e7);
  const std::vector<float> before = weights();
  cut_off_from(2, 20s, [this] { fleet->replace(1, 0); });
  fleet->run_for(10s);
  EXPECT_EQ(group, 4U);
  EXPECT_LE(repaired, 2 * TallyModel::size) << "only the new machine lacks a common anchor";
  EXPECT_GT(share_of_last(before), 0.7);
  EXPECT_LT(share_of_last(before), 1.4);
}

TEST_F(SitesTest, AveragesGoOnSoonAfterAnOutage) {
  start({0, 1, 2}, 4e7);
  for (const Duration lasts : {9s, 14s, 21s}) {
    cut_off_from(2, lasts);
    fleet->run_for(3s);
    EXPECT_EQ(group, 3U) << seconds(lasts);
    fleet->run_for(10s);
  }
}

TEST_F(SitesTest, ASiteOnASlowLinkCatchesUpAfterAShortOutage) {
  start({0, 0, 0, 1, 1}, 8e5);
  fleet->run_for(5s);
  cut_off_from(3, 1900ms);
  fleet->run_for(14s);
  EXPECT_EQ(group, 5U);
}

class SidesThatWereApart : public SitesTest,
                           public ::testing::WithParamInterface<std::vector<std::uint32_t>> {};

TEST_P(SidesThatWereApart, KeepTheirWorkAndSendNoModel) {
  start(GetParam(), 4e7);
  const std::vector<float> before = weights();
  cut_off_from(static_cast<std::size_t>(std::ranges::count(sites, 0)), 20s);
  fleet->run_for(8s);
  EXPECT_EQ(group, sites.size());
  EXPECT_EQ(fp32_values, 0U);
  EXPECT_GT(share_of_last(before), 0.7);
  EXPECT_LT(share_of_last(before), 1.4);
}

INSTANTIATE_TEST_SUITE_P(Sides, SidesThatWereApart,
                         ::testing::Values(std::vector<std::uint32_t>{0, 1},
                                           std::vector<std::uint32_t>{0, 0, 1, 1},
                                           std::vector<std::uint32_t>{0, 0, 0, 1}));

TEST_F(SitesTest, SidesThatWereApartForTooLongSayWhoseWorkWasDropped) {
  start({0, 0, 1}, 4e7);
  cut_off_from(2, 50s);
  fleet->run_for(25s);
  EXPECT_EQ(group, 3U);
  ASSERT_EQ(warnings_of(2).size(), 1U);
  EXPECT_NE(warnings_of(2)[0].find("this side's work since then was dropped"), std::string::npos);
}

}  // namespace
}  // namespace moshpit::sim
