#include "peer/partition_reports.hpp"

#include <chrono>
#include <map>
#include <set>
#include <utility>
#include <vector>

#include "loop/task_group.hpp"
#include "net/reachable.hpp"
#include "peer/partition_detector.hpp"

namespace moshpit {
namespace {

constexpr Duration between_partition_looks = std::chrono::seconds(1);

using LostContacts = std::map<PeerId, Contact>;

std::set<PeerId> linked_trainers_and_helpers(const Network& network) {
  std::set<PeerId> linked;
  for (const Contact& peer : network.connected_peers()) {
    if (!network.is_observer(peer.id) || network.is_helper(peer.id)) linked.insert(peer.id);
  }
  return linked;
}

// Also keeps the contacts of those that the detector may want to dial.
std::set<PeerId> silent_peers(const Network& network, const PartitionDetector& detector,
                              LostContacts& lost) {
  std::erase_if(lost, [&detector](const auto& one) { return !detector.misses(one.first); });
  std::set<PeerId> silent;
  for (const Contact& peer : network.silenced()) {
    silent.insert(peer.id);
    lost.insert_or_assign(peer.id, peer);
  }
  return silent;
}

// Links are dialled only when they are needed, so a missing link alone proves nothing.
Task<> dial_the_lost(Network& network, const PartitionDetector& detector, LostContacts lost) {
  std::vector<Contact> wanted;
  for (const auto& [id, contact] : lost) {
    if (detector.wants_dial(id)) wanted.push_back(contact);
  }
  co_await missing_among(network, std::move(wanted));  // each dial has a deadline
}

}  // namespace

// During a partition the DHT keeps dialling the other side (directory/upkeep.cpp).
Task<> report_partitions(Network& network, NoticeBoard& notices) {
  PartitionDetector detector;
  LostContacts lost;
  TaskGroup dials(network.loop());
  while (true) {
    co_await network.loop().sleep_for(between_partition_looks);
    const std::set<PeerId> silent = silent_peers(network, detector, lost);
    const auto news =
        detector.look(linked_trainers_and_helpers(network), silent, network.loop().now());
    if (news) notices.post(*news);
    if (dials.running() == 0) dials.spawn(dial_the_lost(network, detector, lost));
  }
}

}  // namespace moshpit
