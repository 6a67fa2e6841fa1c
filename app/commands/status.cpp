// moshpit status: who takes part in a run and how far they are.
#include <fmt/format.h>
#include <memory>
#include <nlohmann/json.hpp>
#include <string>
#include <vector>

#include "app/commands/commands.hpp"
#include "app/commands/health_report.hpp"
#include "app/commands/member_table.hpp"
#include "app/commands/watcher.hpp"
#include "app/system/interrupt.hpp"
#include "app/system/output.hpp"
#include "app/training/learners.hpp"
#include "base/fragments.hpp"
#include "moshpit/moshpit.hpp"
#include "web/diagnosis_json.hpp"

namespace moshpit {
namespace {

struct StatusOptions {
  std::string invite;
  std::string invite_file;
  bool json = false;
};

nlohmann::json as_json(const MemberStatus& member, const std::vector<MemberStatus>& all) {
  const auto lost = lost_in(member, all);
  const auto state = state_of(member);
  return {{"peer", member.id.text()},
          {"step", member.step},
          {"local_steps", member.local_steps},
          {"loss", member.local_steps > 0 ? nlohmann::json(member.loss) : nlohmann::json()},
          {"place", member.place},
          {"state", state ? nlohmann::json(*state) : nlohmann::json()},
          {"addresses", member.addresses},
          {"lost_in", lost ? nlohmann::json(*lost) : nlohmann::json()}};
}

std::string how_to_join(const RunPlan& plan, const std::string& invite) {
  if (!run_settings_from(plan.settings)) {
    return "Others join with the program that started the run, and this invite:\n  " + invite;
  }
  return "Others join with:\n  moshpit join " + invite +
         (is_of_own_data(plan.model) ? " --data DIR" : "");
}

void print(const Output& output, const Peer& watcher, const std::vector<MemberStatus>& members) {
  const RunPlan& plan = watcher.plan();
  const Grid grid = watcher.snapshot().grid;
  const std::string invite = watcher.invite().text();
  const std::vector<MemberStatus> helpers = watcher.helpers();
  const Diagnosis diagnosis = diagnose(plan, grid, members, helpers, watcher.owner_status());
  nlohmann::json list = nlohmann::json::array();
  for (const MemberStatus& member : members) {
    list.push_back(as_json(member, members));
    add_member_health(list.back(), member, diagnosis);
  }
  nlohmann::json status{{"event", "status"},          {"model", plan.model}, {"grid", grid.text()},
                        {"steps", plan.steps},        {"invite", invite},    {"members", list},
                        {"run_samples", plan.samples}};
  add_run_health(status, diagnosis, helpers);
  output.event(status);
  const bool is_auto = plan.mode == TrainingMode::automatic;
  const std::uint64_t steps = is_auto ? last_position(plan) : plan.steps;
  const std::string length =
      plan.samples > 0 ? fmt::format("{} samples long, of which about {:.0f} are done",
                                     plan.samples, diagnosis.facts.samples)
      : steps == 0     ? "endless"
                   : fmt::format("{} {} step{} long", steps, is_auto ? "optimizer" : "averaging",
                                 steps == 1 ? "" : "s");
  output.say(fmt::format("{}, {}, {} peer{}; the run is {}\n",
                         plan.model.empty() ? "Unnamed model" : plan.model,
                         is_auto ? "auto mode" : "grid " + grid.text(), members.size(),
                         members.size() == 1 ? "" : "s", length));
  for (const std::string& line : member_table(grid, members)) output.say(line);
  output.say(member_legend);
  for (const std::string& line : health_report(diagnosis, members, helpers)) output.say(line);
  const bool is_worth_passing_on = !watcher.invite().watch_only && !is_premade(watcher.invite());
  if (is_worth_passing_on) output.say("\n" + how_to_join(plan, invite));
}

int show_status(const StatusOptions& options) {
  const Output output(options.json);
  const Interrupt interrupt;
  const auto peer = join_as_watcher(options.invite, options.invite_file);
  if (!peer) return output.fail(peer.error());
  print(output, *peer, peer->members());
  return 0;
}

}  // namespace

void declare_status(CLI::App& program, int& exit_code) {
  auto options = std::make_shared<StatusOptions>();
  CLI::App* command =
      program.add_subcommand("status", "List the peers of a run, and what holds it up");
  declare_invite_argument(*command, options->invite);
  declare_invite_file(*command, options->invite_file);
  command->add_flag("--json", options->json, "Print one JSON object per line");
  command->footer("Example:\n  moshpit status moshpit1:AbCd...");
  command->callback([options, &exit_code] { exit_code = show_status(*options); });
}

}  // namespace moshpit
