#include "web/run_history.hpp"

#include <algorithm>
#include <cmath>
#include <nlohmann/json.hpp>
#include <numeric>

namespace moshpit {
namespace {

constexpr std::size_t most_points = 600;

std::vector<double> losses_of(const std::vector<MemberStatus>& members) {
  std::vector<double> losses;
  for (const MemberStatus& one : members) {
    if (one.local_steps > 0 && std::isfinite(one.loss)) losses.push_back(one.loss);
  }
  return losses;
}

}  // namespace

void RunHistory::Mean::add(std::optional<double> value) {
  sum += value.value_or(0);
  count += value ? 1 : 0;
}

nlohmann::json RunHistory::Mean::as_json() const {
  return count > 0 ? nlohmann::json(sum / count) : nlohmann::json();
}

void RunHistory::add(double second, const std::vector<MemberStatus>& working,
                     const Diagnosis& diagnosis) {
  if (points_.empty() && working.empty()) return;
  if (points_.empty() || second >= points_.back().second + span_) points_.push_back({second});
  auto& means = points_.back().means;
  if (const std::vector<double> losses = losses_of(working); !losses.empty()) {
    means[loss].add(std::accumulate(losses.begin(), losses.end(), 0.0) /
                    static_cast<double>(losses.size()));
    means[least_loss].add(std::ranges::min(losses));
    means[largest_loss].add(std::ranges::max(losses));
  }
  means[samples_per_second].add(diagnosis.facts.samples_per_second);
  means[machines].add(static_cast<double>(working.size()));
  if (diagnosis.cadence && diagnosis.cadence->limit != CadenceLimit::alone &&
      diagnosis.state != RunCondition::paused) {
    means[period_seconds].add(seconds(diagnosis.cadence->period));
  }
  means[bytes_per_second].add(diagnosis.facts.bytes_per_second);
  if (points_.size() > most_points) halve();
}

void RunHistory::halve() {
  std::vector<Point> merged;
  for (std::size_t i = 0; i < points_.size(); ++i) {
    if (i % 2 == 0) merged.push_back({points_[i].second});
    for (std::size_t figure = 0; figure < figures; ++figure) {
      merged.back().means.at(figure).sum += points_[i].means.at(figure).sum;
      merged.back().means.at(figure).count += points_[i].means.at(figure).count;
    }
  }
  points_ = std::move(merged);
  span_ = (points_.back().second - points_.front().second) / static_cast<double>(points_.size());
}

nlohmann::json RunHistory::columns() const {
  constexpr std::array<const char*, figures> names{
      "loss",     "least_loss",     "largest_loss",    "samples_per_second",
      "machines", "period_seconds", "bytes_per_second"};
  nlohmann::json all{{"second", nlohmann::json::array()}};
  for (const Point& point : points_) all["second"].push_back(point.second);
  for (std::size_t figure = 0; figure < figures; ++figure) {
    nlohmann::json& column = all[names.at(figure)] = nlohmann::json::array();
    for (const Point& point : points_) column.push_back(point.means.at(figure).as_json());
  }
  return all;
}

nlohmann::json RunHistory::moments() const {
  nlohmann::json all = nlohmann::json::array();
  for (const auto& [second, means] : points_) {
    if (means[loss].count == 0) continue;
    all.push_back({second, std::lround(means[machines].sum / means[machines].count),
                   means[least_loss].as_json(), means[loss].as_json(),
                   means[largest_loss].as_json()});
  }
  return all;
}

}  // namespace moshpit
