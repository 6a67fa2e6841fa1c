#include "sim/swarm/swarm_judge.hpp"

#include <algorithm>
#include <fmt/format.h>

#include "codec/codec.hpp"

namespace moshpit::sim {
namespace {

// The error of fp32 means of means of N(0,1) values.
constexpr double exact = 1e-6;

// Contributions and means of each round, of values that are drawn within a few units.
double rounding_of_step(const Grid& grid, Codec codec) {
  constexpr float largest = 8;
  return 2 * grid.dimensions() * encoding_error(codec, largest, largest);
}

}  // namespace

SwarmJudge::SwarmJudge(const Scenario& scenario, Codec codec, bool faultless, Findings& findings)
    : scenario_(scenario),
      codec_(codec),
      faultless_(faultless),
      findings_(findings),
      tally_(scenario.grid),
      traffic_(findings, scenario.elements, codec) {}

// With local work the values of later steps have left the mean that they began with.
void SwarmJudge::round_ended(std::size_t peer, const RoundReport& report,
                             const WeightedVector& vector, bool honest) {
  all_.count(report);
  of_peers_[peer].count(report);
  if (report.members.size() < scenario_.grid.side()) ++rounds_short_;
  const bool is_tallied = !scenario_.local_work || report.time.step == 1;
  if (is_tallied && honest) tally_.ended(report, vector);
  count_bytes(report);
  judge_wholeness(peer, report);
}

void SwarmJudge::judge_wholeness(std::size_t peer, const RoundReport& report) {
  const std::uint64_t step = report.time.step;
  const std::uint64_t first = scenario_.whole_from_step;
  if (first == 0 || step < first || step > scenario_.steps) return;  // later, peers stop one by one
  const bool averaged = report.outcome == RoundOutcome::averaged;
  if (averaged && report.view.count() >= scenario_.peers && report.lost.empty()) return;
  findings_.add("whole", fmt::format("peer {} averaged with {} of {} peers in step {}, and lost {}",
                                     peer, averaged ? report.view.count() : 0, scenario_.peers,
                                     step, report.lost.size()));
}

void SwarmJudge::count_bytes(const RoundReport& report) {
  if (faultless_ && scenario_.faults.repeat == 0) traffic_.ended(report);
}

void SwarmJudge::judge(std::size_t rounds_with_loss) {
  if (faultless_) {
    judge_losses(rounds_with_loss);
    judge_exactness();
    judge_punctuality();
  }
  judge_company();
}

// Nobody is lost and nobody comes too late.
void SwarmJudge::judge_losses(std::size_t rounds_with_loss) {
  if (rounds_with_loss == 0) return;
  findings_.add("efficiency",
                fmt::format("{} rounds lost a peer, and nothing was wrong; the first lost {}",
                            rounds_with_loss, tally_.first_loss()));
}

// A full grid is exact after d rounds, if somebody under each key accepts connections.
void SwarmJudge::judge_exactness() {
  const std::size_t keys = scenario_.grid.places() / scenario_.grid.side();
  const bool led = scenario_.peers - scenario_.outbound_only >= keys;
  if (!led || !is_full()) return;
  const auto& rows = tally_.rows();
  const std::size_t last = std::min<std::size_t>(scenario_.grid.dimensions(), rows.size() - 1);
  const double error = rows[last].max_error;
  if (error <= exact + rounding_of_step(scenario_.grid, codec_)) return;
  findings_.add("exact", fmt::format("off the mean of all by {} after d rounds", error));
}

// And everybody meets a full group in every round of every step.
void SwarmJudge::judge_punctuality() {
  const bool all_meet = is_full() && scenario_.outbound_only + scenario_.late == 0;
  if (!all_meet || rounds_short_ == 0) return;
  findings_.add("efficiency", fmt::format("{} of {} rounds of the peers were not in full groups",
                                          rounds_short_, all_.ended));
}

// Whoever accepts no connections is in a group as well.
void SwarmJudge::judge_company() {
  if (grouped() >= scenario_.grouped) return;
  findings_.add("company", fmt::format("{} of {} rounds of the peers were with nobody else",
                                       all_.alone, all_.ended));
}

double SwarmJudge::least_grouped() const {
  double least = 1;
  for (const auto& [peer, rounds] : of_peers_) least = std::min(least, rounds.grouped());
  return least;
}

void SwarmJudge::Rounds::count(const RoundReport& report) {
  ++ended;
  if (report.members.empty()) ++alone;
}

double SwarmJudge::Rounds::grouped() const {
  return ended == 0 ? 1 : 1 - static_cast<double>(alone) / static_cast<double>(ended);
}

}  // namespace moshpit::sim
