#include "web/diagnosis_json.hpp"

#include <array>
#include <nlohmann/json.hpp>

namespace moshpit {
namespace {

nlohmann::json number_or_null(std::optional<double> number) {
  return number ? nlohmann::json(*number) : nlohmann::json();
}

nlohmann::json json_of_sites(const FleetFacts& facts) {
  nlohmann::json sites = nlohmann::json::array();
  for (const auto& [name, members] : facts.sites) {
    sites.push_back({{"name", name}, {"peers", nlohmann::json::array()}});
    for (const PeerId& member : members) sites.back()["peers"].push_back(member.text());
  }
  return sites;
}

nlohmann::json json_of_rounds(const std::optional<RoundMeans>& means) {
  if (!means) return nullptr;
  return {{"complete_share", means->complete_share},
          {"matching", means->matching},
          {"reducing", means->reducing}};
}

nlohmann::json json_of_checkpoint(const std::optional<NewestCheckpoint>& newest) {
  if (!newest) return nullptr;
  return {{"peer", newest->peer.text()}, {"step", newest->step}, {"age", newest->age}};
}

nlohmann::json json_of_helper(const MemberStatus& helper) {
  return {{"peer", helper.id.text()},
          {"name", helper.health.name},
          {"addresses", helper.addresses},
          {"bytes_sent", helper.health.bytes_sent},
          {"bytes_received", helper.health.bytes_received}};
}

nlohmann::json json_of_auto(const Diagnosis& diagnosis) {
  if (!diagnosis.cadence) return nullptr;
  const Cadence& cadence = *diagnosis.cadence;
  return {{"optimizer_step", diagnosis.position},
          {"optimizer_steps", diagnosis.last_position},
          {"period", cadence.period_in_steps()},
          {"period_seconds", seconds(cadence.period)},
          {"codec", name_of(cadence.codec)},
          {"limited_by", name_of(cadence.limit)},
          {"gigabytes_per_hour", cadence.gigabytes_per_hour()},
          {"sentence", cadence.sentence() + " " + cadence.traffic_sentence()}};
}

nlohmann::json json_of_goodput(const TimeUse& use) {
  if (use.total() == 0) return nullptr;
  return {{"share", use.goodput()},
          {"largest_loss", TimeUse::names.at(use.largest_loss())},
          {"largest_loss_share", use.share(use.largest_loss())},
          {"text", use.text()}};
}

}  // namespace

void add_run_health(nlohmann::json& run, const Diagnosis& diagnosis,
                    const std::vector<MemberStatus>& helpers) {
  run["state"] = name_of(diagnosis.state);
  run["samples_per_second"] = number_or_null(diagnosis.facts.samples_per_second);
  run["bytes_per_second"] = diagnosis.facts.bytes_per_second;
  run["waiting_for"] = diagnosis.waiting_for;
  run["auto"] = json_of_auto(diagnosis);
  run["goodput"] = json_of_goodput(diagnosis.time_use);
  run["rounds"] = json_of_rounds(diagnosis.rounds);
  run["throughput"] = number_or_null(diagnosis.facts.throughput);
  run["samples"] = diagnosis.facts.samples;
  run["average_age"] = number_or_null(diagnosis.facts.average_age);
  run["sites"] = json_of_sites(diagnosis.facts);
  run["replicas_agree"] = nullptr;
  if (diagnosis.replicas_agree) run["replicas_agree"] = *diagnosis.replicas_agree;
  run["checkpoint"] = json_of_checkpoint(diagnosis.checkpoint);
  for (const char* list : {"unreachable", "findings", "helpers", "paths"}) {
    run[list] = nlohmann::json::array();
  }
  for (const BrokenPath& path : diagnosis.broken_paths) {
    run["unreachable"].push_back({{"from", path.from.id.text()},
                                  {"to", path.to.id.text()},
                                  {"address", path.address},
                                  {"relayed", path.is_relayed}});
  }
  for (const PairPath& pair : diagnosis.paths) {
    run["paths"].push_back(
        {{"from", pair.one.text()}, {"to", pair.other.text()}, {"path", pair.path}});
  }
  run["path_lines"] = describe_paths(diagnosis.paths);
  for (const RunFinding& finding : diagnosis.findings) {
    run["findings"].push_back({{"kind", finding.kind}, {"sentence", finding.sentence}});
  }
  for (const MemberStatus& helper : helpers) run["helpers"].push_back(json_of_helper(helper));
}

void add_member_health(nlohmann::json& object, const MemberStatus& member,
                       const Diagnosis& diagnosis) {
  const PeerHealth& health = member.health;
  const Delay& delay = diagnosis.delays.at(member.id);
  object["name"] = health.name;
  object["member"] = health.member;
  object["contributed_samples"] = health.merged_samples;
  object["activity"] = activity_of(member, diagnosis);
  object["waiting_for"] = health.waiting_for;
  object["goodput"] = json_of_goodput(time_use_of(member, diagnosis));
  object["rounds"] = json_of_rounds(means_of(health.recent));
  object["delay"] = {{"arrival", delay.arrival}, {"transfer", delay.transfer}};
  object["site"] = health.site;
  object["average_age"] = nullptr;
  if (health.average_age) object["average_age"] = seconds(*health.average_age);
  object["work_share"] = number_or_null(diagnosis.facts.work_share_of(member.id));
  object["steps_apart"] = health.steps_apart;
  object["bytes_sent"] = health.bytes_sent;
  object["bytes_received"] = health.bytes_received;
}

const char* name_of(RunCondition state) {
  constexpr std::array names{"waiting", "training", "stalled", "paused", "stopped"};
  return names.at(static_cast<std::size_t>(state));
}

nlohmann::json json_of_contributors(const std::vector<Contributor>& contributors) {
  double all = 0;
  for (const Contributor& one : contributors) all += one.samples;
  nlohmann::json list = nlohmann::json::array();
  for (const Contributor& one : contributors) {
    list.push_back({{"name", one.name},
                    {"machines", one.machines},
                    {"samples", one.samples},
                    {"share", one.samples / all}});
  }
  return list;
}

}  // namespace moshpit
