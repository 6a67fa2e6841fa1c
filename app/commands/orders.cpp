// The commands of a run's owner: members, remove, pause, continue, stop, rollback and plan.
#include <CLI/CLI.hpp>
#include <fmt/format.h>
#include <functional>
#include <memory>
#include <nlohmann/json.hpp>
#include <string>

#include "app/commands/commands.hpp"
#include "app/commands/owner_option.hpp"
#include "app/system/output.hpp"
#include "loop/real_loop.hpp"
#include "moshpit/owner.hpp"

namespace moshpit {
namespace {

struct OrderOptions {
  std::string key_file;
  std::string argument;
  bool json = false;
};

using OwnerAction = std::function<int(const Owner&, const std::string& argument, const Output&)>;

int tell_receipt(const Result<OrderReceipt>& receipt, const Output& output) {
  if (!receipt) return output.fail(receipt.error());
  output.event({{"event", "order"},
                {"order", receipt->order},
                {"machines", receipt->machines},
                {"delivered", receipt->is_delivered},
                {"message", receipt->sentence}});
  output.say(receipt->sentence);
  return 0;
}

std::string state_in_words(const RunMember& member) {
  const std::string state = member.is_helper ? member.state + " as a helper" : member.state;
  if (!member.expires || member.state != "invited") return state;
  const double hours =
      (static_cast<double>(*member.expires) - static_cast<double>(RealLoop::unix_time())) / 3600;
  return hours >= 48 ? fmt::format("{}, for {:.0f} more days", state, hours / 24)
                     : fmt::format("{}, for {:.1f} more hours", state, hours);
}

std::string machines_in_words(const RunMember& member) {
  std::string text;
  for (const MemberMachine& machine : member.machines) {
    text += fmt::format("{}{} ({})", text.empty() ? "" : ", ", machine.name, machine.peer.brief());
  }
  return text.empty() ? "none" : text;
}

nlohmann::json json_of_member(const RunMember& member) {
  nlohmann::json machines = nlohmann::json::array();
  for (const MemberMachine& machine : member.machines) {
    machines.push_back({{"peer", machine.peer.text()}, {"name", machine.name}});
  }
  return {{"name", member.name},
          {"helper", member.is_helper},
          {"state", member.state},
          {"expires", member.expires ? nlohmann::json(*member.expires) : nlohmann::json()},
          {"machines", machines}};
}

int list_members(const Owner& owner, const std::string& /*argument*/, const Output& output) {
  const auto list = owner.members();
  if (!list) return output.fail(list.error());
  nlohmann::json members = nlohmann::json::array();
  for (const RunMember& member : list->members) members.push_back(json_of_member(member));
  output.event({{"event", "members"},
                {"order", list->order},
                {"state", list->state},
                {"members", members},
                {"reached", list->is_reached}});
  if (!list->is_reached)
    output.say(
        "No meeting point answers, so it is unknown who is online, and no order was delivered.");
  if (list->state != "training") output.say("The run is " + list->state + ".");
  output.say(fmt::format("{:<16} {:<32} {}", "member", "invite", "machines online"));
  for (const RunMember& member : list->members) {
    output.say(fmt::format("{:<16} {:<32} {}", member.name, state_in_words(member),
                           machines_in_words(member)));
  }
  return 0;
}

struct OwnerCommand {
  const char* name;
  const char* help;
  OwnerAction action;
  const char* argument = nullptr;
  const char* argument_help = nullptr;
  const char* example = "";
};

CLI::App& declare_owner_command(CLI::App& program, const OwnerCommand& spec, int& exit_code) {
  auto options = std::make_shared<OrderOptions>();
  CLI::App* command = program.add_subcommand(spec.name, spec.help);
  if (spec.argument != nullptr) {
    command->add_option(spec.argument, options->argument, spec.argument_help)->required();
  }
  declare_owner_key(*command, options->key_file);
  command->add_flag("--json", options->json, "Print one JSON object per line");
  command->footer(
      fmt::format("Example:\n  moshpit {}{} --owner owner.key", spec.name, spec.example));
  command->callback([options, action = spec.action, &exit_code] {
    const Output output(options->json);
    const auto owner = Owner::open(options->key_file);
    exit_code = owner ? action(*owner, options->argument, output) : output.fail(owner.error());
  });
  return *command;
}

void declare_plan_command(CLI::App& program, int& exit_code) {
  auto length = std::make_shared<RunLength>();
  auto checkpoint = std::make_shared<std::string>();
  const auto sign = [=](const Owner& owner, const std::string&, const Output& output) {
    return tell_receipt(owner.sign_plan(*length, *checkpoint), output);
  };
  CLI::App& command = declare_owner_command(
      program,
      {"plan", "Owner: refuse other models and options than the run's, or set its length", sign,
       nullptr, nullptr, " --steps 20000"},
      exit_code);
  command.add_option("checkpoint", *checkpoint,
                     "A checkpoint file or folder with the plan (default: that of the live run)");
  command.add_option("--steps", length->steps, "A new length, in optimizer steps per machine")
      ->check(CLI::Range(1, 1'000'000'000));
  command.add_option("--samples", length->samples, "A new length, in samples of all machines")
      ->check(CLI::Range(std::uint64_t{1}, std::uint64_t{1} << 53));
}

OwnerAction ordering(Result<OrderReceipt> (Owner::*order)() const) {
  return [order](const Owner& owner, const std::string&, const Output& output) {
    return tell_receipt((owner.*order)(), output);
  };
}

OwnerAction ordering(Result<OrderReceipt> (Owner::*order)(const std::string&) const) {
  return [order](const Owner& owner, const std::string& argument, const Output& output) {
    return tell_receipt((owner.*order)(argument), output);
  };
}

}  // namespace

void declare_orders(CLI::App& program, int& exit_code) {
  for (const OwnerCommand& command : std::initializer_list<OwnerCommand>{
           {"members", "Owner: list the invited people, and their machines that are online",
            list_members},
           {"remove", "Owner: take a member and all its machines out of the run",
            ordering(&Owner::remove), "name", "The name of the member's invite", " alice"},
           {"pause", "Owner: make all machines wait", ordering(&Owner::pause)},
           {"continue", "Owner: end a pause, or let machines start again after a stop",
            ordering(&Owner::resume)},
           {"stop", "Owner: end the run, with one final model on all machines",
            ordering(&Owner::stop)},
           {"rollback", "Owner: make all machines go on from an earlier checkpoint",
            ordering(&Owner::roll_back), "checkpoint",
            "A checkpoint file of this run, or a folder for the newest one in it",
            " good.checkpoint"}}) {
    declare_owner_command(program, command, exit_code);
  }
  declare_plan_command(program, exit_code);
}

}  // namespace moshpit
