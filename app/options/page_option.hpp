// The option that opens a live page, the same for whoever watches and whoever trains.
#pragma once

#include <CLI/App.hpp>
#include <nlohmann/json.hpp>
#include <string>
#include <utility>

#include "app/system/output.hpp"
#include "web/live_page.hpp"

namespace moshpit {

inline CLI::Option* declare_page(CLI::App& command, std::string& address) {
  return command.add_option(
      "--page", address,
      "Serve a live page of the run, with /metrics and /healthz. Without HOST it is local only; "
      "port 0 is any free port");
}

// And says where it is.
inline Result<LivePage> open_page(const Peer& peer, const std::string& address,
                                  const Output& output) {
  auto page = LivePage::open(peer, address);
  if (!page) return page;
  output.event({{"event", "page"}, {"url", page->url()}});
  output.say("Live page: " + page->url());
  return page;
}

}  // namespace moshpit
