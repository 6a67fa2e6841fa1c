#include "sim/training/trial_plan.hpp"

#include <algorithm>
#include <array>
#include <cmath>
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <map>
#include <set>
#include <utility>

#include "base/mode_name.hpp"
#include "base/random.hpp"
#include "sim/training/probe_model.hpp"

namespace moshpit::sim {
namespace {

using namespace std::chrono_literals;
using Kind = TrainingFault::Kind;

// A step takes about a second. Faults begin after the first few, and leave time to recover.
constexpr std::uint64_t steps_of_a_trial = 40;

Duration between(Random& random, Duration least, Duration most) {
  return least + from_seconds(random.unit() * seconds(most - least));
}

// A run of 20 peers takes a hundred times as long to simulate as one of 2, and a fault of one peer
// matters most where there are few.
std::size_t draw_peers(Random& random) {
  const double draw = random.unit();
  if (draw < 0.01) return 5 + random.below(16);
  return draw < 0.08 ? 4 : draw < 0.33 ? 3 : 2;
}

// Only three or more can go on as a group without one of them. A tenth have 5 to 40.
std::size_t draw_auto_peers(Random& random) {
  const double draw = random.unit();
  if (draw < 0.105) return 5 + random.below(draw < 0.01 ? 36 : 6);
  return draw < 0.35 ? 4 : draw < 0.7 ? 3 : 2;
}

RunPlan draw_run(Random& random, std::uint64_t seed, bool streams) {
  RunPlan run;
  run.mode = streams ? TrainingMode::outer : static_cast<TrainingMode>(seed % 3);
  run.model = "probe";
  run.steps = steps_of_a_trial;
  run.period = TrialPlan::period;
  run.overlap = random.chance(streams ? 0.7 : 0.3) ? 2 : 0;
  run.largest_group = 16;
  run.outer_rate = 1;
  run.outer_momentum = 0;
  // Moshpit SGD averages parameters, and refuses int4 for them.
  if (streams || (run.mode != TrainingMode::moshpit_sgd && seed / 18 % 2 == 1)) {
    run.codec = Codec::int4;
  }
  if (streams || (run.mode != TrainingMode::collective && seed / 3 % 3 == 2)) {
    run.fragments = 2 + static_cast<std::uint32_t>(seed / 9 % 2);
    run.steps = (steps_of_a_trial - 1) * run.fragments + 1;
    run.overlap = std::min(run.overlap, run.period / run.fragments);
  }
  return run;
}

RunPlan default_auto_run() {
  return plan_for(ProbeModel(Random(0)).trained(), TrainingMode::automatic);
}

void set_largest_group(TrialPlan& plan, std::uint32_t size) {
  plan.run.largest_group = size;
  plan.run.grid = Grid::fitting(plan.peers, size);  // as min_peers chooses it
}

// A fragment is one chunk, so its owner sends it to all others.
double auto_bulk_weight(std::size_t peers, std::uint64_t seed) {
  constexpr std::array bulk_weights{1.0, 1e4, 3e4};
  return std::max(1.0, 4 * bulk_weights.at(seed % 3) / static_cast<double>(peers));
}

// Each peer has at most one such fault. Peer 0 has none, so that somebody always has the state.
void add_absence(TrialPlan& plan, std::size_t peer, Random& random) {
  constexpr std::array kinds{Kind::pause, Kind::pause,     Kind::freeze,
                             Kind::kill,  Kind::late_join, Kind::partition};
  TrainingFault fault{kinds[random.below(kinds.size())], peer};
  fault.begins = between(random, 4s, 9s);
  const bool is_instant = fault.kind == Kind::kill || fault.kind == Kind::late_join;
  if (!is_instant) fault.lasts = between(random, 2s, 14s);
  const auto is_partition = [](const TrainingFault& one) { return one.kind == Kind::partition; };
  if (is_partition(fault) && std::ranges::any_of(plan.faults, is_partition)) return;
  plan.faults.push_back(fault);
  if (fault.kind == Kind::pause && random.chance(0.5)) {
    plan.add_relay(fault, between(random, 3s, 5s));
  }
}

void add_bad_input(TrialPlan& plan, Random& random) {
  if (random.chance(0.3)) {
    plan.faults.push_back({Kind::nan_batches, random.below(plan.peers), 0s, for_good});
  }
  if (random.chance(0.3)) plan.faults.push_back({Kind::huge_batch, 0, between(random, 4s, 15s)});
}

// Peer 0 has the full speed. A slow link stands out only while two others are there.
void make_unequal(TrialPlan& plan, Random& random) {
  constexpr std::array speeds{1.0, 0.5, 0.25, 0.05};
  if (random.chance(0.3)) {
    plan.speeds = {1};
    while (plan.speeds.size() < plan.peers)
      plan.speeds.push_back(speeds[random.below(speeds.size())]);
  }
  const auto away = std::ranges::count_if(plan.faults, [](const TrainingFault& one) {
    return one.kind == Kind::freeze || one.kind == Kind::kill || one.kind == Kind::late_join;
  });
  if (plan.peers < 3 + static_cast<std::size_t>(away) || !random.chance(0.2)) return;
  plan.pad();
  plan.bulk_weight = 5e4 / static_cast<double>(std::max<std::size_t>(plan.peers, 8));
  const bool is_split = std::ranges::count(plan.faults, Kind::partition, &TrainingFault::kind) > 0;
  if (!is_split) plan.faults.push_back({Kind::slow_link, plan.peers - 1, 0s, for_good});
}

// Most partitions are outages of a link.
void place_in_sites(TrialPlan& plan, Random& random) {
  const std::size_t count = 2 + random.below(4);
  plan.sites.resize(plan.peers);
  for (std::size_t peer = 0; peer < plan.peers; ++peer) {
    plan.sites[peer] = static_cast<std::uint32_t>(peer < count ? peer : random.below(count));
  }
  std::ranges::sort(plan.sites);
  const Duration delay = between(random, 3ms, 25ms);
  plan.set_sites(plan.sites, delay, between(random, 0ms, 50ms));
  const bool is_split = std::ranges::count(plan.faults, Kind::partition, &TrainingFault::kind) > 0;
  const bool has_absences_only = !plan.oversleeper && !plan.has(Kind::broken, plan.peers - 1);
  if (is_split || !has_absences_only || random.chance(0.5)) return;
  const auto border = std::ranges::find(plan.sites, 1 + random.below(count - 1));
  const auto peer = static_cast<std::size_t>(border - plan.sites.begin());
  const Duration begins = between(random, 4s, 9s);
  plan.faults.push_back({Kind::partition, peer, begins, between(random, 2s, 14s)});
}

// If all stop, peer 0 returns first, and the others join it.
void add_restarts(TrialPlan& plan, Random& random) {
  const Duration begins = between(random, 4s, 15s);
  for (std::size_t peer = random.chance(0.5) ? 0 : plan.peers - 1; peer < plan.peers; ++peer) {
    plan.faults.push_back(
        {Kind::restart, peer, begins, peer == 0 ? 1s : between(random, 1100ms, 4s)});
  }
}

TrialPlan draw_with_equal_machines(Random& random, std::uint64_t seed, const TrialChoice& choice) {
  TrialPlan plan;
  plan.peers = choice.peers.value_or(choice.is_auto ? draw_auto_peers(random) : draw_peers(random));
  plan.run = draw_run(random, seed, choice.streams);
  if (choice.is_auto) plan = TrialPlan::automatic(plan.peers, auto_bulk_weight(plan.peers, seed));
  const std::size_t last = plan.peers - 1;
  const double family = random.unit();
  if (choice.resumes) add_restarts(plan, random);
  if (choice.resumes || family < 0.1) return plan;
  if (family < 0.15) {
    plan.oversleeper = last;
    plan.others_leave = random.chance(0.5);
    plan.faults.push_back({Kind::pause, last, between(random, 4s, 9s), 150s});
    return plan;
  }
  // A machine that is broken while it trains alone cannot be told from a new learning rate, so this
  // fault does not come with absences.
  if (family < 0.25) {
    plan.faults.push_back({Kind::broken, last, between(random, 0s, 9s), for_good});
    return plan;
  }
  const std::size_t absences = std::min<std::size_t>(random.below(4), last);
  const std::size_t first = random.below(last);
  for (std::size_t i = 0; i < absences; ++i) add_absence(plan, 1 + (first + i) % last, random);
  add_bad_input(plan, random);
  return plan;
}

// Most faults strike the oldest peers, among which are the leader and the owners.
std::size_t draw_victim(Random& random, std::size_t peers) {
  const std::array<std::size_t, 3> oldest{3, 32, peers};
  const std::size_t among = std::min(peers, oldest.at(random.below(oldest.size())));
  return random.below(among);
}

// 65 to 256. The CPU time of a trial grows with the square, so only a fifth have more than 128.
std::size_t draw_many_peers(Random& random) {
  return static_cast<std::size_t>(
      1 / std::sqrt(std::lerp(1.0 / (65 * 65), 1.0 / (257 * 257), random.unit())));
}

TrialPlan draw_large(Random& random, std::optional<std::size_t> chosen_peers) {
  const std::size_t peers = chosen_peers.value_or(draw_many_peers(random));
  TrialPlan plan =
      TrialPlan::automatic(peers, 5e4 / static_cast<double>(std::max<std::size_t>(peers, 8)));
  set_largest_group(plan, default_auto_run().largest_group);
  plan.pad();
  std::set<std::size_t> struck;
  const std::size_t count = std::min<std::size_t>(4 + random.below(7), peers / 2);
  while (struck.size() < count) {
    TrainingFault fault{struck.size() % 2 == 0 ? Kind::kill : Kind::freeze,
                        draw_victim(random, peers)};
    fault.begins = between(random, 4s, 12s);
    if (fault.kind == Kind::freeze) fault.lasts = between(random, 2s, 11s);
    if (struck.insert(fault.peer).second) plan.faults.push_back(fault);
  }
  const std::size_t border = 1 + draw_victim(random, peers - 1);
  const Duration begins = between(random, 4s, 9s);
  plan.faults.push_back({Kind::partition, border, begins, between(random, 2s, 14s)});
  return plan;
}

}  // namespace

TrialPlan TrialPlan::draw(std::uint64_t seed, const TrialChoice& choice) {
  Random random(seed);
  if (choice.is_large) return draw_large(random, choice.peers);
  TrialChoice chosen = choice;
  if (choice.has_sites && !choice.peers)
    chosen.peers = 8 + random.below(random.chance(0.04) ? 33 : 5);
  TrialPlan plan = draw_with_equal_machines(random, seed, chosen);
  if (choice.has_sites) {
    place_in_sites(plan, random);
  } else if (choice.is_auto && !choice.resumes) {
    make_unequal(plan, random);
  }
  return plan;
}

TrialPlan TrialPlan::automatic(std::size_t peers, double bulk_weight) {
  TrialPlan plan;
  plan.peers = peers;
  plan.bulk_weight = bulk_weight;
  plan.run = default_auto_run();
  plan.run.model = "probe";
  plan.run.layout = ProbeModel::layout;
  set_largest_group(plan, 16);
  plan.run.steps = steps_for(plan.run, steps_of_a_trial * period);
  return plan;
}

void TrialPlan::pad() {
  is_padded = true;
  run.layout += fmt::format("\nparameter padding [{}] real", ProbeModel::padding);
}

// A site's link carries a period in int1 within a second.
void TrialPlan::set_sites(std::vector<std::uint32_t> of_peers, Duration delay, Duration queue) {
  sites = std::move(of_peers);
  gateway = {.bytes_per_second_up = 12.5e6,
             .bytes_per_second_down = 12.5e6,
             .delay = delay,
             .queue = queue};
  bulk_weight = 250;
  set_largest_group(*this, 64);
  pad();
}

void TrialPlan::add_relay(TrainingFault pause, Duration others_pause) {
  for (std::size_t peer = 0; peer < peers; ++peer) {
    if (peer == pause.peer) continue;
    faults.push_back({Kind::pause, peer, pause.begins + pause.lasts - 300ms, others_pause});
  }
}

bool TrialPlan::has(Kind kind, std::size_t peer) const {
  return std::ranges::any_of(
      faults, [&](const TrainingFault& fault) { return fault.kind == kind && fault.peer == peer; });
}

bool TrialPlan::has_slow_link(std::size_t peer) const {
  if (sites.empty()) return has(Kind::slow_link, peer);
  std::map<std::uint32_t, std::size_t> sizes;
  std::size_t survivors = 0;
  for (std::size_t one = 0; one < peers; ++one) {
    if (has(Kind::kill, one)) continue;
    ++sizes[sites[one]];
    ++survivors;
  }
  const auto is_most = [&](const auto& site) { return 2 * site.second > survivors; };
  return sizes[sites[peer]] == 1 && std::ranges::any_of(sizes, is_most);
}

Duration TrialPlan::calm_from() const {
  Duration calm{0};
  for (const TrainingFault& fault : faults) {
    if (fault.lasts != for_good) calm = std::max(calm, fault.begins + fault.lasts);
  }
  // A slow link disturbs the rounds until its peer has left them.
  return has(Kind::slow_link, peers - 1) ? calm + 10s : calm;
}

bool TrialPlan::needs_no_download() const {
  const auto keeps_anchors = [](const TrainingFault& fault) {
    return fault.kind == Kind::partition || fault.kind == Kind::kill ||
           fault.kind == Kind::nan_batches || fault.kind == Kind::pause;
  };
  for (std::size_t peer = 0; peer < peers; ++peer) {
    if (has_slow_link(peer)) return false;
  }
  return run.mode == TrainingMode::automatic && !oversleeper &&
         std::ranges::all_of(faults, keeps_anchors);
}

std::string TrialPlan::text() const {
  constexpr std::array kinds{"pause",       "freeze",     "late join", "kill",      "partition",
                             "NaN batches", "huge batch", "broken",    "slow link", "restart"};
  std::string text = fmt::format("{}, {} peers, overlap {}", name_of(run.mode), peers, run.overlap);
  if (run.fragments > 1) text += fmt::format(", {} fragments", run.fragments);
  if (run.codec == Codec::int4) text += ", int4";
  if (!speeds.empty()) text += fmt::format(", speeds {}", speeds);
  if (!sites.empty()) text += fmt::format(", sites {}", fmt::join(sites, ""));
  for (const TrainingFault& fault : faults) {
    text += fmt::format("; {} of {} at {:.1f} s", kinds[static_cast<std::size_t>(fault.kind)],
                        fault.peer, seconds(fault.begins));
    const bool ends = fault.lasts > 0s && fault.lasts != for_good;
    if (ends) text += fmt::format(" for {:.1f} s", seconds(fault.lasts));
  }
  return others_leave ? text + "; the others leave when they finish" : text;
}

}  // namespace moshpit::sim
