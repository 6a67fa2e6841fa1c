#include "web/metrics.hpp"

#include <cmath>
#include <fmt/format.h>
#include <functional>
#include <optional>
#include <string_view>
#include <utility>

#include "base/mode_name.hpp"

namespace moshpit {
namespace {

// Enough that no two peers of a run have the same labels.
constexpr std::size_t digits_of_a_label = 16;

std::string metric_label(std::string_view name, std::string_view value) {
  std::string text = std::string(name) + "=\"";
  for (const char c : value) {
    if (c == '\\' || c == '"' || c == '\n') text += '\\';
    text += c == '\n' ? 'n' : c;
  }
  return text + '"';
}

std::string peer_labels(const NamedPeer& peer, const std::string& prefix = "") {
  return metric_label(prefix + "peer", peer.id.text().substr(0, digits_of_a_label)) + "," +
         metric_label(prefix + "name", peer.name);
}

std::string metric_value(double value) {
  if (std::isnan(value)) return "NaN";
  if (std::isinf(value)) return value > 0 ? "+Inf" : "-Inf";
  return fmt::format("{}", value);
}

// The format wants all samples of a metric together, after its HELP and TYPE.
class Exposition {
 public:
  using Figure = std::function<std::optional<double>(const MemberStatus&)>;

  void begin(std::string_view name, std::string_view help) {
    name_ = "moshpit_" + std::string(name);
    text_ += fmt::format("# HELP {0} {1}\n# TYPE {0} {2}\n", name_, help,
                         name.ends_with("_total") ? "counter" : "gauge");
  }

  void sample(const std::string& labels, std::optional<double> value) {
    if (!value) return;
    text_ += name_ + (labels.empty() ? "" : "{" + labels + "}") + " " + metric_value(*value) + "\n";
  }

  void single(std::string_view name, std::string_view help, std::optional<double> value) {
    begin(name, help);
    sample("", value);
  }

  void each(const std::vector<MemberStatus>& peers, std::string_view name, std::string_view help,
            const Figure& figure) {
    begin(name, help);
    for (const MemberStatus& peer : peers) sample(peer_labels(named(peer)), figure(peer));
  }

  std::string take() { return std::move(text_); }

 private:
  std::string name_;
  std::string text_;
};

template <class Whole, class Part>
std::optional<double> part_of(const std::optional<Whole>& whole, Part part) {
  if (!whole) return std::nullopt;
  return std::invoke(part, *whole);
}

void expose_diagnosis(Exposition& out, const Diagnosis& diagnosis) {
  out.single("complete_rounds_ratio", "Share of the recent rounds that were complete.",
             part_of(diagnosis.rounds, &RoundMeans::complete_share));
  out.single("round_seconds", "Mean duration of the recent rounds.",
             part_of(diagnosis.rounds, &RoundMeans::seconds));
  out.single("replicas_agree", "1 if each peer's model matched its group's in its last step.",
             part_of(diagnosis.replicas_agree, [](bool agree) { return agree ? 1 : 0; }));
  out.single("checkpoint_age_seconds", "Age of the newest checkpoint that a present peer wrote.",
             part_of(diagnosis.checkpoint, &NewestCheckpoint::age));
  out.begin("unreachable", "1 for each peer that another one cannot dial.");
  for (const BrokenPath& path : diagnosis.broken_paths) {
    out.sample(peer_labels(path.from) + "," + peer_labels(path.to, "to_") + "," +
                   metric_label("address", path.address) + "," +
                   metric_label("relayed", path.is_relayed ? "true" : "false"),
               1);
  }
}

void expose_members(Exposition& out, const std::vector<MemberStatus>& all,
                    const Diagnosis& diagnosis) {
  using One = const MemberStatus&;
  out.each(all, "peer_step", "The peer's global step.", [](One one) { return one.step; });
  out.each(all, "peer_local_steps_total", "Batches that the peer has processed.",
           [](One one) { return one.local_steps; });
  out.each(all, "peer_loss", "The peer's latest loss.",
           [](One one) { return one.local_steps > 0 ? std::optional(one.loss) : std::nullopt; });
  out.each(all, "peer_rounds_total", "Rounds that the peer began.",
           [](One one) { return one.health.total.rounds; });
  out.each(all, "peer_complete_rounds_total", "Rounds that averaged and lost no member.",
           [](One one) { return one.health.total.complete; });
  out.each(all, "peer_matching_seconds_total", "Time that the peer waited for groups to form.",
           [](One one) { return seconds(one.health.total.matching); });
  out.each(all, "peer_reducing_seconds_total", "Time that the peer spent in all-reduces.",
           [](One one) { return seconds(one.health.total.reducing); });
  out.each(all, "peer_delay_seconds", "Time of a recent round that its group waited for the peer.",
           [&](One one) { return diagnosis.delays.at(one.id).seconds(); });
  out.each(all, "peer_steps_apart", "Steps since the peer's model matched its group's.",
           [](One one) { return one.health.steps_apart; });
}

void expose_facts(Exposition& out, const std::vector<MemberStatus>& all, const FleetFacts& facts) {
  using One = const MemberStatus&;
  out.single("throughput_ratio", "The samples a second of all peers over the fastest one's.",
             facts.throughput);
  out.single("average_age_seconds", "Time since any peer averaged with another.",
             facts.average_age);
  out.each(all, "peer_average_age_seconds", "Time since the peer averaged with another.",
           [](One one) {
             return part_of(one.health.average_age, [](Duration age) { return seconds(age); });
           });
  out.each(all, "peer_work_ratio",
           "The peer's share of the samples that recently reached the model.",
           [&](One one) { return facts.work_share_of(one.id); });
  out.begin("peer_site_info", "1 for each peer that is in a site.");
  for (One one : all) {
    if (one.health.site.empty()) continue;
    out.sample(peer_labels(named(one)) + "," + metric_label("site", one.health.site), 1);
  }
}

void expose_goodput(Exposition& out, const std::vector<MemberStatus>& all,
                    const Diagnosis& diagnosis) {
  const TimeUse& of_run = diagnosis.time_use;
  const auto share = [](const TimeUse& use, std::size_t kind) {
    return use.total() > 0 ? std::optional(use.share(static_cast<TimeUse::Kind>(kind)))
                           : std::nullopt;
  };
  const auto sample_losses = [&](const std::string& labels, const TimeUse& use) {
    for (std::size_t kind = TimeUse::joining; kind < TimeUse::names.size(); ++kind) {
      out.sample(labels + metric_label("cause", TimeUse::names.at(kind)), share(use, kind));
    }
  };
  out.single("goodput_ratio", "Share of the peers' time that went into work that was kept.",
             share(of_run, TimeUse::training));
  out.begin("lost_time_ratio", "The rest of their time, by cause.");
  sample_losses("", of_run);
  out.each(all, "peer_goodput_ratio", "Share of the peer's time that went into work that was kept.",
           [&](const MemberStatus& one) {
             return share(time_use_of(one, diagnosis), TimeUse::training);
           });
  out.begin("peer_lost_time_ratio", "The rest of the peer's time, by cause.");
  for (const MemberStatus& one : all)
    sample_losses(peer_labels(named(one)) + ",", time_use_of(one, diagnosis));
}

void expose_traffic(Exposition& out, const std::vector<MemberStatus>& all,
                    const std::string& role) {
  out.each(all, role + "_sent_bytes_total", "Bytes that the " + role + " has sent.",
           [](const MemberStatus& one) { return one.health.bytes_sent; });
  out.each(all, role + "_received_bytes_total", "Bytes that the " + role + " has received.",
           [](const MemberStatus& one) { return one.health.bytes_received; });
}

}  // namespace

std::string metrics_text(const RunPlan& plan, std::uint64_t step,
                         const std::vector<MemberStatus>& members,
                         const std::vector<MemberStatus>& helpers, const Diagnosis& diagnosis) {
  Exposition out;
  out.begin("run_info", "The run's model and training mode.");
  out.sample(metric_label("model", plan.model) + "," + metric_label("mode", name_of(plan.mode)), 1);
  out.single("step", "The global step.", step);
  out.single("planned_steps", "Averaging steps in the run; 0 if it is endless.", plan.steps);
  out.single("peers", "Peers that train.", members.size());
  out.single("helpers", "Helpers of the run.", helpers.size());
  expose_diagnosis(out, diagnosis);
  expose_members(out, members, diagnosis);
  expose_facts(out, members, diagnosis.facts);
  expose_goodput(out, members, diagnosis);
  expose_traffic(out, members, "peer");
  expose_traffic(out, helpers, "helper");
  return out.take();
}

}  // namespace moshpit
