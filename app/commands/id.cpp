// moshpit id: prints the id of a key file, and makes the key if there is none.
#include <memory>
#include <nlohmann/json.hpp>
#include <string>

#include "app/commands/commands.hpp"
#include "app/system/output.hpp"
#include "net/identity.hpp"

namespace moshpit {
namespace {

struct IdOptions {
  std::string identity = "moshpit.key";
  bool json = false;
};

int print_id(const IdOptions& options) {
  const Output output(options.json);
  const auto identity = Identity::load_or_create(options.identity, KeyUse::look);
  if (!identity) return output.fail(identity.error());
  output.say(identity->id().text());
  output.event({{"event", "id"}, {"peer", identity->id().text()}, {"file", options.identity}});
  return 0;
}

}  // namespace

void declare_id(CLI::App& program, int& exit_code) {
  auto options = std::make_shared<IdOptions>();
  CLI::App* command = program.add_subcommand(
      "id", "Print a key file's peer id, which names the peer in status and logs");
  command->add_option("--identity", options->identity, "Private key file, created if missing")
      ->capture_default_str();
  command->add_flag("--json", options->json, "Print one JSON object per line");
  command->footer("Example:\n  moshpit id --identity ~/.moshpit.key");
  command->callback([options, &exit_code] { exit_code = print_id(*options); });
}

}  // namespace moshpit
