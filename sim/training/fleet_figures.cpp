#include "sim/training/fleet_figures.hpp"

#include <algorithm>
#include <fmt/format.h>
#include <limits>

namespace moshpit::sim {
namespace {

template <class Number>
double percent_of(Number part, Number whole) {
  return whole > 0 ? 100 * static_cast<double>(part) / static_cast<double>(whole) : 0;
}

std::string median_text(std::vector<Duration> times) {
  std::ranges::sort(times);
  return times.empty() ? "none" : fmt::format("{:.1f} s", seconds(times[times.size() / 2]));
}

}  // namespace

double FleetFigures::period() const {
  return periods_of_peers > 0 ? seconds(time_of_peers) / periods_of_peers
                              : std::numeric_limits<double>::infinity();
}

std::string FleetFigures::text() const {
  std::string text = fmt::format("period              {:.2f} s\n", period());
  text += fmt::format("longest gap         {:.2f} s; of one peer {:.2f} s\n", seconds(longest_gap),
                      seconds(longest_gap_of_a_peer));
  text += fmt::format("traffic             {:.1f} MB a peer and period\n",
                      static_cast<double>(bytes) / 1e6 / seconds(time_alive) * period());
  text += fmt::format("chunks with a mean  {:.1f} % of {} a fragment\n",
                      percent_of(chunks_averaged, chunks), chunks_of_a_fragment);
  text += fmt::format("samples in model    {:.1f} % of computed, {:.1f} % of possible\n",
                      percent_of(samples_in_model, samples_computed),
                      percent_of(samples_in_model, samples_possible));
  text += fmt::format("unequal anchors     {} of {} steps\n", steps_with_unequal_anchors, steps);
  text += fmt::format("failed rounds       {} of {}\n", failed_rounds, rounds);
  text += fmt::format("followers           {}\n", followers);
  text += fmt::format("live peers lost     {}\n", live_peers_lost);
  text += fmt::format("median join         {}; {} deaths, {} joins, {} unfinished\n",
                      median_text(joins), deaths, joins.size(), unfinished_joins);
  return text;
}

std::vector<std::string> FleetFigures::misses(const FleetRow& row) const {
  std::vector<std::string> all;
  if (period() > seconds(row.longest_period)) {
    all.push_back(fmt::format("the period is longer than {} s", seconds(row.longest_period)));
  }
  if (row.has_churn() && percent_of(samples_in_model, samples_computed) < 90) {
    all.emplace_back("less than 90 % of the computed samples reached the model");
  }
  if (steps_with_unequal_anchors > 0) all.emplace_back("anchors differed without a partition");
  if (row.has_churn() || row.is_albert || row.thin > 0) return all;
  if (followers > 0) all.emplace_back("a healthy, equal peer became a follower");
  if (live_peers_lost > 0) all.emplace_back("a healthy, equal peer was reported lost");
  return all;
}

}  // namespace moshpit::sim
