#include "app/commands/health_report.hpp"

#include <array>
#include <fmt/format.h>

#include "web/diagnosis_json.hpp"

namespace moshpit {
namespace {

std::string bytes_in_words(std::uint64_t bytes) {
  constexpr std::array units{"kB", "MB", "GB", "TB"};
  double amount = static_cast<double>(bytes) / 1000;
  std::size_t unit = 0;
  for (; amount >= 1000 && unit + 1 < units.size(); ++unit) amount /= 1000;
  return fmt::format("{:.1f} {}", amount, units[unit]);
}

std::string time_in_words(double time) {
  if (time < 1) return fmt::format("{:.0f} ms", 1000 * time);
  if (time < 120) return fmt::format("{:.1f} s", time);
  return time < 7200 ? fmt::format("{:.0f} min", time / 60) : fmt::format("{:.1f} h", time / 3600);
}

std::string share_in_words(double share) { return fmt::format("{:.0f}%", 100 * share); }

// The name comes last, because its width on a terminal is not known.
constexpr const char* health_columns =
    "{:8}  {:11}  {:>8}  {:>8}  {:>10}  {:>9}  {:>9}  {:>4}  {:>7}  {:13}  {}";
constexpr const char* health_legend =
    "  complete, round, waited for: of recent rounds; work: the peer's share of recent samples\n"
    "  goodput: the share of its time that went into training that was kept";
constexpr const char* helper_columns = "{:8}  {:>9}  {:>9}  {:21}  {}";

std::string health_line(const MemberStatus& member, const Diagnosis& diagnosis) {
  const Delay& delay = diagnosis.delays.at(member.id);
  const auto work = diagnosis.facts.work_share_of(member.id);
  const PeerHealth& health = member.health;
  const auto rounds = means_of(health.recent);
  const TimeUse use = time_use_of(member, diagnosis);
  const bool is_timed = use.total() > 0;
  return fmt::format(health_columns, member.id.brief(), activity_of(member, diagnosis),
                     rounds ? share_in_words(rounds->complete_share) : "-",
                     rounds ? time_in_words(rounds->seconds()) : "-",
                     rounds ? time_in_words(delay.seconds()) : "-",
                     bytes_in_words(health.bytes_sent), bytes_in_words(health.bytes_received),
                     work ? share_in_words(*work) : "-",
                     is_timed ? share_in_words(use.goodput()) : "-",
                     is_timed ? TimeUse::names.at(use.largest_loss()) : "-", health.name);
}

std::string helper_line(const MemberStatus& helper) {
  return fmt::format(helper_columns, helper.id.brief(), bytes_in_words(helper.health.bytes_sent),
                     bytes_in_words(helper.health.bytes_received),
                     helper.addresses.empty() ? "outbound only" : helper.addresses.front(),
                     helper.health.name);
}

std::string rounds_in_words(const std::optional<RoundMeans>& rounds) {
  if (!rounds) return "none yet";
  return fmt::format("{} complete; {} to form a group, {} for the all-reduce",
                     share_in_words(rounds->complete_share), time_in_words(rounds->matching),
                     time_in_words(rounds->reducing));
}

std::string checkpoint_in_words(const std::optional<NewestCheckpoint>& newest) {
  if (!newest) return "none by these peers";
  return fmt::format("{} ago, of averaging step {}, by {}", time_in_words(newest->age),
                     newest->step, newest->peer.brief());
}

std::string agreement_in_words(const Diagnosis& diagnosis) {
  if (diagnosis.replicas_agree) return *diagnosis.replicas_agree ? "agree" : "differ";
  return diagnosis.facts.is_stalled ? "not compared since the last average" : "not compared yet";
}

void add_facts(const FleetFacts& facts, std::vector<std::string>& lines) {
  if (!facts.sites.empty()) lines.push_back("Sites:            " + facts.sites_in_words());
  if (facts.throughput) {
    lines.push_back(
        fmt::format("Throughput:       {:.1f} times the fastest machine's samples a second",
                    *facts.throughput));
  }
  const auto& age = facts.average_age;
  lines.push_back("Last average:     " + (age ? time_in_words(*age) + " ago" : "none yet"));
}

}  // namespace

std::vector<std::string> health_report(const Diagnosis& diagnosis,
                                       const std::vector<MemberStatus>& members,
                                       const std::vector<MemberStatus>& helpers) {
  std::vector<std::string> lines{
      "", fmt::format(health_columns, "peer", "activity", "complete", "round", "waited for", "sent",
                      "received", "work", "goodput", "main overhead", "name")};
  for (const MemberStatus& member : members) {
    lines.push_back(health_line(member, diagnosis));
  }
  lines.emplace_back(health_legend);
  if (!helpers.empty()) {
    lines.emplace_back();
    lines.push_back(fmt::format(helper_columns, "helper", "sent", "received", "address", "name"));
  }
  for (const MemberStatus& helper : helpers) lines.push_back(helper_line(helper));
  lines.emplace_back();
  lines.push_back(std::string("State:            ") + name_of(diagnosis.state));
  if (diagnosis.cadence) {
    lines.push_back(fmt::format("Optimizer step:   {} of the run (parallel local steps count once)",
                                diagnosis.position));
    lines.push_back("Auto mode:        " + diagnosis.cadence->sentence());
    lines.push_back("Traffic:          " + diagnosis.cadence->traffic_sentence());
  }
  if (diagnosis.time_use.total() > 0)
    lines.push_back("Goodput:          " + diagnosis.time_use.text());
  lines.push_back("Waiting for:      " + diagnosis.waiting_for);
  lines.push_back("Recent rounds:    " + rounds_in_words(diagnosis.rounds));
  for (const std::string& line : describe_paths(diagnosis.paths))
    lines.push_back("Paths:            " + line);
  add_facts(diagnosis.facts, lines);
  lines.push_back("Replicas:         " + agreement_in_words(diagnosis));
  lines.push_back("Last checkpoint:  " + checkpoint_in_words(diagnosis.checkpoint));
  for (const RunFinding& finding : diagnosis.findings) lines.push_back("! " + finding.sentence);
  return lines;
}

}  // namespace moshpit
