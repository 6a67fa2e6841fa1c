// moshpit watch: a run as it goes, in a browser.
#include <algorithm>
#include <chrono>
#include <cstdint>
#include <memory>
#include <nlohmann/json.hpp>
#include <string>

#include "app/commands/commands.hpp"
#include "app/commands/watcher.hpp"
#include "app/options/page_option.hpp"
#include "app/system/interrupt.hpp"
#include "app/system/output.hpp"
#include "moshpit/moshpit.hpp"

namespace moshpit {
namespace {

struct WatchOptions {
  std::string invite;
  std::string invite_file;
  std::string page = "0";
  bool json = false;
};

// Somebody may come back, so the page goes on looking.
void tell_end(const Peer& peer, const std::string& end, const Output& output) {
  const std::uint64_t steps = peer.plan().steps;
  const std::uint64_t newest = peer.newest_step();
  output.event({{"event", "over"},
                {"step", steps > 0 ? std::min(newest, steps) : newest},
                {"steps", steps}});
  output.say(end);
}

int watch(const WatchOptions& options) {
  const Output output(options.json);
  const Interrupt interrupt;
  auto peer = join_as_watcher(options.invite, options.invite_file);
  if (!peer) return output.fail(peer.error());
  const Interrupt::Answer leave(interrupt, [&peer] { peer->leave(); });
  const auto page = open_page(*peer, options.page, output);
  if (!page) return output.fail(page.error());
  std::string told;
  while (!interrupt.requested()) {
    const std::string end = page->end_of_run();
    if (!end.empty() && end != told) tell_end(*peer, end, output);
    told = end;
    interrupt.pause(std::chrono::seconds(1));
  }
  return Interrupt::exit_code;
}

}  // namespace

void declare_watch(CLI::App& program, int& exit_code) {
  auto options = std::make_shared<WatchOptions>();
  CLI::App* command =
      program.add_subcommand("watch", "Serve a live page of a run for your browser");
  declare_invite_argument(*command, options->invite);
  declare_invite_file(*command, options->invite_file);
  declare_page(*command, options->page)->capture_default_str();
  command->add_flag("--json", options->json, "Print one JSON object per line");
  command->footer(
      "This command does not train, so stopping it with Ctrl+C does not affect the run.\n"
      "Examples:\n"
      "  moshpit watch moshpit1:AbCd...\n"
      "  moshpit watch moshpit1:AbCd... --page 0.0.0.0:8080   for browsers on other machines");
  command->callback([options, &exit_code] { exit_code = watch(*options); });
}

}  // namespace moshpit
