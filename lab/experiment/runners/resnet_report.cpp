#include "lab/experiment/runners/resnet_report.hpp"

#include <algorithm>
#include <array>
#include <fmt/format.h>
#include <nlohmann/json.hpp>
#include <optional>

#include "lab/experiment/line_chart.hpp"

namespace moshpit {
namespace {

using nlohmann::json;

// The picture shows this many points of accuracy below the target, and as many above as 2.
constexpr double shown_below = 0.12;
constexpr double shown_above = 0.02;
// Its axis ends so long after the slowest of those that matter: AR-SGD may take hours more.
constexpr double hours_after = 1.3;

std::string duration(double seconds) {
  if (seconds < 600) return fmt::format("{:.0f} s", seconds);
  return fmt::format("{:.2f} h", seconds / 3600);
}

std::string time_to(const MethodOutcome& method, std::size_t target) {
  const TargetOutcome& outcome = method.targets[target];
  if (outcome.reached == 0) return "-";
  if (method.reaches(target)) return duration(outcome.seconds);
  return fmt::format("{} ({}/{})", duration(outcome.seconds), outcome.reached, method.seeds);
}

std::string table_row(const MethodOutcome& method) {
  return fmt::format(
      "{:24} {:>5} {:>6} {:>6} {:>9.0f} {:>9.0f} {:>6.2f} ±{:.2f} {:>6.2f} {:>13} {:>13} {:>13}\n",
      describe(method.method).title, method.rate, method.period, method.slow_momentum,
      method.samples_per_second, method.predicted_samples_per_second, 100 * method.final_accuracy,
      100 * method.final_deviation, 100 * method.own_accuracy, time_to(method, 0),
      time_to(method, 1), time_to(method, 2));
}

std::string table(const StudyOutcome& outcome) {
  std::string text =
      fmt::format("{:24} {:>5} {:>6} {:>6} {:>9} {:>9} {:>12} {:>6} {:>13} {:>13} {:>13}\n",
                  "method", "lr", "period", "SlowMo", "samples/s", "predicted", "final %", "peer %",
                  "to target", "to 2nd target", "to 3rd target");
  for (const MethodOutcome& method : outcome.speeds.front().methods) text += table_row(method);
  return text;
}

// Time is samples over samples a second.
std::string why(const MethodOutcome& moshpit, const MethodOutcome& other, double most_a_second) {
  const double faster = moshpit.samples_per_second / other.samples_per_second;
  const double predicted =
      moshpit.predicted_samples_per_second / other.predicted_samples_per_second;
  const double more = moshpit.targets[0].samples / other.targets[0].samples;
  return fmt::format(
      "  It processes {:.2f} times as many samples per second (cost model: {:.2f}; with no idle "
      "time: {:.2f}) and needs {:.2f} times as many samples.\n",
      faster, predicted, most_a_second / other.samples_per_second, more);
}

// Requires: Moshpit SGD reaches the target.
std::string comparison(const SpeedOutcome& at_speed, const MethodOutcome& other) {
  const MethodOutcome& moshpit = *at_speed.best_moshpit(0);
  const auto title = describe(other.method).title;
  const auto speedup = at_speed.over(&other, 0);
  if (!speedup) return fmt::format("{} does not reach the target with every seed.\n", title);
  return fmt::format("{} reaches the target {:.2f} times as fast as {}.\n",
                     describe(moshpit.method).title, *speedup, title) +
         why(moshpit, other, at_speed.most_samples_per_second);
}

template <class IsOfKind>
bool has(const SpeedOutcome& at_speed, IsOfKind is_of_kind) {
  return std::ranges::any_of(at_speed.methods, [&](const MethodOutcome& method) {
    return is_of_kind(describe(method.method));
  });
}

// The target is set on the homogeneous cluster; on another one AR-SGD trains larger batches.
std::string where_it_ends(const MethodOutcome& moshpit, const StudyOutcome& outcome) {
  std::string text = fmt::format(
      "Its final accuracy differs by {:+.2f} points from the AR-SGD run that sets the target",
      100 * (moshpit.final_accuracy - outcome.all_reduce_accuracy));
  if (const MethodOutcome* here = outcome.speeds.front().find(Method::all_reduce)) {
    text += fmt::format(", and by {:+.2f} from AR-SGD in this table",
                        100 * (moshpit.final_accuracy - here->final_accuracy));
  }
  return text + ".\n";
}

// With the best of each kind, and with those that the paper compares with: SGP, and an AR-SGD that
// does not overlap.
std::string comparisons(const StudyOutcome& outcome) {
  const SpeedOutcome& at_speed = outcome.speeds.front();
  if (!has(at_speed, [](const MethodDescription& one) { return one.is_moshpit; })) return "";
  const MethodOutcome* moshpit = at_speed.best_moshpit(0);
  if (!moshpit) return "Moshpit SGD does not reach the target with every seed.\n";
  std::string text;
  const bool has_gossip = has(at_speed, [](const MethodDescription& one) { return one.is_gossip; });
  if (has_gossip && !at_speed.best_gossip(0)) {
    text += "No gossip method reaches the target with every seed.\n";
  } else if (has(at_speed, is_push_sum) && !at_speed.best_push_sum(0)) {
    text += "No SGP variant reaches the target with every seed.\n";
  }
  const std::array others{at_speed.best_gossip(0), at_speed.best_push_sum(0),
                          at_speed.find(Method::all_reduce), at_speed.best_all_reduce(0),
                          at_speed.best_baseline(0)};
  for (auto other = others.begin(); other != others.end(); ++other) {
    const bool is_new = std::find(others.begin(), other, *other) == other;
    if (*other && is_new) text += comparison(at_speed, **other);
  }
  return text + where_it_ends(*moshpit, outcome);
}

std::string ratio(std::optional<double> value) {
  return value ? fmt::format("{:.2f}", *value) : "-";
}

std::string speeds_text(const StudyOutcome& outcome) {
  std::string text = "Speedup at other GPU speeds, over the best gossip method and over AR-SGD:\n";
  for (const SpeedOutcome& at_speed : outcome.speeds) {
    const MethodOutcome* gossip = at_speed.best_gossip(0);
    text += fmt::format("  {:4.0f} %   {:>5} ({})   {:>5}\n", 100 * at_speed.speed,
                        ratio(at_speed.over_best_gossip(0)),
                        gossip ? describe(gossip->method).title : "none",
                        ratio(at_speed.over_all_reduce(0)));
  }
  return text;
}

// One target is a choice: whoever is sooner there may be later elsewhere.
std::string other_targets(const StudyOutcome& outcome) {
  const SpeedOutcome& usual = outcome.speeds.front();
  std::string text;
  for (std::size_t i = 1; i < target_count; ++i) {
    if (!usual.best_moshpit(i)) continue;
    text += fmt::format(
        "To {:.2f} % accuracy, its speedup is {} over the best gossip method and {} over AR-SGD.\n",
        100 * outcome.targets[i], ratio(usual.over_best_gossip(i)),
        ratio(usual.over_all_reduce(i)));
  }
  return text;
}

// Nothing for those that are not Moshpit SGD.
std::string averaging_text(const MethodOutcome& moshpit) {
  const AveragingTally& tally = moshpit.tally;
  if (tally.rounds == 0) return "";
  const auto averaged = static_cast<double>(std::max<std::uint64_t>(1, tally.rounds_averaged));
  return fmt::format(
      "Averaging steps of {} take {:.2f} s; {:.1f} % of rounds found a group (mean size {:.1f}); "
      "{} rounds failed.\n",
      describe(moshpit.method).title,
      tally.seconds / static_cast<double>(std::max<std::uint64_t>(1, tally.steps)),
      100 * averaged / static_cast<double>(tally.rounds),
      static_cast<double>(tally.members) / averaged, tally.rounds_failed);
}

json optional_json(std::optional<double> value) { return value ? json(*value) : json(nullptr); }

json method_json(const MethodOutcome& method, const StudyOutcome& outcome) {
  json targets = json::array();
  for (std::size_t i = 0; i < target_count; ++i) {
    targets.push_back({{"accuracy", outcome.targets[i]},
                       {"reached", method.targets[i].reached},
                       {"seconds", method.targets[i].seconds},
                       {"samples", method.targets[i].samples}});
  }
  std::optional<double> seconds;
  if (method.reaches(0)) seconds = method.targets[0].seconds;
  std::optional<double> dollars;
  if (seconds) dollars = *seconds / 3600 * method.dollars_per_hour;
  return {{"name", describe(method.method).word},
          {"gossip", describe(method.method).is_gossip},
          {"learning_rate", method.rate},
          {"period", method.period},
          {"slow_momentum", method.slow_momentum},
          {"seeds", method.seeds},
          {"final_accuracy", method.final_accuracy},
          {"final_deviation", method.final_deviation},
          {"own_accuracy", method.own_accuracy},
          {"samples_per_second", method.samples_per_second},
          {"predicted_samples_per_second", method.predicted_samples_per_second},
          {"seconds_to_target", optional_json(seconds)},
          {"dollars_to_target", optional_json(dollars)},
          {"targets", targets}};
}

json speed_json(const SpeedOutcome& at_speed, const StudyOutcome& outcome) {
  json methods = json::array();
  for (const MethodOutcome& method : at_speed.methods) {
    methods.push_back(method_json(method, outcome));
  }
  const MethodOutcome* gossip = at_speed.best_gossip(0);
  const MethodOutcome* moshpit = at_speed.best_moshpit(0);
  return {{"speed", at_speed.speed},
          {"methods", methods},
          {"best_moshpit", moshpit ? json(describe(moshpit->method).word) : json(nullptr)},
          {"best_gossip", gossip ? json(describe(gossip->method).word) : json(nullptr)},
          {"speedup_over_best_gossip", optional_json(at_speed.over_best_gossip(0))},
          {"speedup_over_all_reduce", optional_json(at_speed.over_all_reduce(0))},
          {"speedup_over_push_sum", optional_json(at_speed.over(at_speed.best_push_sum(0), 0))},
          {"speedup_over_blocking_all_reduce",
           optional_json(at_speed.over(at_speed.find(Method::all_reduce), 0))}};
}

}  // namespace

std::string report_text(const StudyOutcome& outcome) {
  const SpeedOutcome& usual = outcome.speeds.front();
  std::string text = fmt::format(
      "All-reduce SGD (AR-SGD) on the homogeneous cluster reaches {:.2f} % accuracy. The target is "
      "one point lower, {:.2f} %; the 2nd and 3rd targets are {:.2f} % and {:.2f} %.\n"
      "Times are simulated. 'final %' is the test accuracy of the averaged model, and 'peer %' "
      "that of a peer's own model.\n\n",
      100 * outcome.all_reduce_accuracy, 100 * outcome.targets[0], 100 * outcome.targets[1],
      100 * outcome.targets[2]);
  text += table(outcome) + "\n" + comparisons(outcome) + other_targets(outcome);
  for (const MethodOutcome& method : usual.methods) text += averaging_text(method);
  return text + speeds_text(outcome);
}

json report_json(const StudyOutcome& outcome) {
  json report = speed_json(outcome.speeds.front(), outcome);
  report["event"] = "resnet";
  report["all_reduce_accuracy"] = outcome.all_reduce_accuracy;
  report["target"] = outcome.targets[0];
  json others = json::array();
  for (std::size_t i = 1; i < outcome.speeds.size(); ++i) {
    others.push_back(speed_json(outcome.speeds[i], outcome));
  }
  report["other_speeds"] = others;
  return report;
}

std::string report_picture(const StudyOutcome& outcome, const std::string& title) {
  Panel panel;
  panel.x_title = "simulated hours";
  panel.y_title = "test accuracy (%)";
  panel.target = 100 * outcome.targets[0];
  panel.y_range.emplace(100 * (outcome.targets[0] - shown_below),
                        100 * (outcome.targets[0] + shown_above));
  double hours = 0;
  for (const MethodOutcome& method : outcome.speeds.front().methods) {
    const MethodDescription& kind = describe(method.method);
    Curve curve{std::string(kind.title), {}};
    for (const CurvePoint& point : method.curve) {
      curve.points.emplace_back(point.seconds / 3600, 100 * point.accuracy);
    }
    const bool sets_the_axis = kind.is_gossip || kind.is_moshpit;
    if (sets_the_axis) hours = std::max(hours, curve.points.back().first);
    panel.curves.push_back(std::move(curve));
  }
  if (hours > 0) panel.x_end = hours * hours_after;
  return svg(LineChart{title, {std::move(panel)}});
}

}  // namespace moshpit
