// moshpit doctor: checks whether this machine could train, and says how to fix what it finds.
#include <fmt/format.h>
#include <memory>
#include <nlohmann/json.hpp>
#include <string>
#include <vector>

#include "app/commands/commands.hpp"
#include "app/commands/given_invite.hpp"
#include "app/doctor/findings.hpp"
#include "app/system/output.hpp"

namespace moshpit {
namespace {

struct DoctorOptions {
  std::string invite;
  std::string invite_file;
  PeerOptions peer;
  bool json = false;
};

const char* severity_name(Severity severity) {
  if (severity == Severity::ok) return "ok";
  return severity == Severity::warning ? "warning" : "error";
}

void print_finding(const Finding& finding, const Output& output) {
  nlohmann::json event{{"event", "finding"},         {"severity", severity_name(finding.severity)},
                       {"check", finding.check},     {"result", finding.result},
                       {"message", finding.message}, {"fix", finding.fix}};
  if (!finding.address.empty()) event["address"] = finding.address;
  if (!finding.peer.empty()) event["peer"] = finding.peer;
  if (!finding.path.empty()) event["path"] = finding.path;
  for (const auto& [name, figure] : finding.figures) event[name] = figure;
  output.event(event);
  output.say(fmt::format("{:9}{}", severity_name(finding.severity), finding.message));
  if (finding.fix.empty()) return;
  output.say(
      fmt::format("{:9}{}{}", "", finding.severity == Severity::ok ? "" : "Fix: ", finding.fix));
}

const char* doctors_verdict(const Checkup& checkup, bool could_train) {
  if (!could_train) return "This machine cannot train until the errors above are fixed.";
  if (!checkup.run) return "The local checks found no error.";
  return checkup.is_watch_only ? "These checks found no error." : "This machine can train.";
}

int run_doctor(const DoctorOptions& options) {
  const Output output(options.json);
  const auto invite = given_invite(options.invite, options.invite_file);
  if (!invite) return output.fail(invite.error());
  const auto checkup = check_up(*invite, options.peer);
  if (!checkup) return output.fail(checkup.error());
  const std::vector<Finding> findings = findings_of(*checkup);
  for (const Finding& finding : findings) print_finding(finding, output);
  const bool could_train = can_train(findings);
  output.event({{"event", "doctor"}, {"can_train", could_train}});
  output.say(std::string("\n") + doctors_verdict(*checkup, could_train));
  return could_train ? 0 : 1;
}

}  // namespace

void declare_doctor(CLI::App& program, int& exit_code) {
  auto options = std::make_shared<DoctorOptions>();
  CLI::App* command = program.add_subcommand(
      "doctor", "Check whether this machine can reach a run and train, and say what to fix");
  declare_invite_argument(*command, options->invite);
  declare_invite_file(*command, options->invite_file);
  command->add_option("--listen", options->peer.listen, "Address to test, as for 'moshpit run'");
  command->add_option("--advertise", options->peer.advertise,
                      "Public address to test, as for 'moshpit run'");
  command->add_flag("--outbound-only", options->peer.outbound_only,
                    "Test this machine as one that accepts no connections");
  command->add_flag("--json", options->json, "Print one JSON object per line");
  command->footer(
      "The exit status is 1 if this machine could not train. Without an invite, no other machine\n"
      "is contacted.\n"
      "Examples:\n"
      "  moshpit doctor --invite-file run.invite\n"
      "  moshpit doctor --invite-file run.invite --listen 0.0.0.0:4000   is this port open?");
  command->callback([options, &exit_code] { exit_code = run_doctor(*options); });
}

}  // namespace moshpit
