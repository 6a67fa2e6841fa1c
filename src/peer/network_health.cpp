#include "peer/network_health.hpp"

#include <algorithm>
#include <chrono>
#include <functional>
#include <string_view>

namespace moshpit {
namespace {

constexpr std::string_view role_of_helpers = "helpers";
// Helpers are few, so their records lie under one key.
constexpr std::uint64_t places_of_helpers = 1;

// Two records in a row may be lost before a helper is missing from the page.
constexpr Duration between_helper_records = std::chrono::seconds(5);
constexpr Duration helper_record_lives = std::chrono::seconds(20);

}  // namespace

void add_network_health(const Network& network, PeerHealth& health) {
  health.bytes_sent = network.counters().bytes_sent;
  health.bytes_received = network.counters().bytes_received;
  for (const Contact& peer : network.unreached()) {
    if (peer.addresses.empty()) continue;
    health.unreached.push_back(
        {peer.id.leading(), peer.addresses.front().text(), network.is_relayed(peer.id)});
  }
  // The record takes only a few. Those behind a relay are alive, and the others may have died.
  std::ranges::stable_sort(health.unreached, std::greater(), &UnreachedPeer::is_relayed);
  for (const Contact& peer : network.connected_peers()) {
    const Path path = network.path_to(peer.id).value_or(Path::direct);
    if (path == Path::direct || network.is_observer(peer.id)) continue;
    health.paths.push_back({peer.id.leading(), path});
  }
  std::ranges::stable_sort(health.paths, std::greater(), &PeerPath::path);
}

Task<std::vector<Standing>> look_up_helpers(Loop& loop, Directory& directory, RunId run) {
  Standings standings(loop, directory, run, role_of_helpers);
  auto helpers = co_await standings.all(places_of_helpers);
  co_return helpers;
}

Task<> publish_as_helper(Network& network, Directory& directory, RunId run, std::string name) {
  Standings standings(network.loop(), directory, run, role_of_helpers);
  while (true) {
    Progress progress;
    progress.health.name = name;
    add_network_health(network, progress.health);
    co_await standings.tell(network.id(), progress, places_of_helpers, helper_record_lives);
    co_await network.loop().sleep_for(between_helper_records);
  }
}

}  // namespace moshpit
