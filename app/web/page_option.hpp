// The option that opens a live page, the same for whoever watches and whoever trains.
#pragma once

#include <CLI/App.hpp>
#include <nlohmann/json.hpp>
#include <string>
#include <utility>

#include "app/system/output.hpp"
#include "app/web/live_page.hpp"

namespace moshpit {

inline CLI::Option* declare_page(CLI::App& command, std::string& address) {
  return command.add_option(
      "--page", address,
      "[HOST:]PORT of a page that shows the run as it goes; without a host for browsers on this "
      "machine only; port 0: any free one");
}

// And says where it is.
inline Result<LivePage> open_page(const Peer& peer, const std::string& address,
                                  const Output& output) {
  auto page = LivePage::open(peer, address);
  if (!page) return page;
  output.event({{"event", "page"}, {"url", page->url()}});
  output.say("The run as it goes:  " + page->url());
  return page;
}

}  // namespace moshpit
