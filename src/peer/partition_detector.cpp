#include "peer/partition_detector.hpp"

#include <algorithm>
#include <fmt/format.h>

namespace moshpit {
namespace {

// One peer in so many: fewer are ordinary failures, which the rounds report.
constexpr std::size_t partition_share = 4;
// More ids would not be read.
constexpr std::size_t peers_named = 4;

std::string some_ids(const std::vector<PeerId>& peers) {
  std::string text;
  for (std::size_t i = 0; i < std::min(peers.size(), peers_named); ++i) {
    text += (i == 0 ? "" : ", ") + peers[i].brief();
  }
  return peers.size() > peers_named ? text + ", ..." : text;
}

}  // namespace

std::string describe(const PartitionNews& news) {
  if (news.healed) {
    return fmt::format(
        "The network partition has healed after {:.0f} s: {} of {} lost peers answer again ({}).",
        seconds(news.lasted), news.peers.size(), news.of, some_ids(news.peers));
  }
  return fmt::format(
      "Network partition: {} of {} peers stopped answering ({}). The network between them and this "
      "peer has failed, or their machines are down. Each side continues by itself, and they merge "
      "when the network is back.",
      news.peers.size(), news.of, some_ids(news.peers));
}

std::optional<PartitionNews> PartitionDetector::look(const std::set<PeerId>& linked,
                                                     const std::set<PeerId>& silent, Time now) {
  std::erase_if(reported_, [&silent](const PeerId& peer) { return !silent.contains(peer); });
  std::erase_if(missing_, [now](const auto& one) { return now - one.second > given_up_after; });
  auto healing = look_for_healing(linked, now);
  return healing ? healing : look_for_split(linked.size(), silent, now);
}

bool PartitionDetector::wants_dial(const PeerId& peer) const {
  if (misses(peer)) return healing_since_.has_value();
  return split_since_ && !reported_.contains(peer);
}

std::optional<PartitionNews> PartitionDetector::look_for_split(std::size_t linked,
                                                               const std::set<PeerId>& silent,
                                                               Time now) {
  PartitionNews news;
  for (const PeerId& peer : silent) {
    if (!reported_.contains(peer) && !misses(peer)) news.peers.push_back(peer);
  }
  news.of = news.peers.size() + linked + 1;
  if (news.peers.size() * partition_share < news.of) {
    split_since_.reset();
    return std::nullopt;
  }
  const Time since = split_since_.value_or(now);
  split_since_ = since;
  if (now - since < settles_in) return std::nullopt;
  for (const PeerId& peer : news.peers) {
    reported_.insert(peer);
    missing_.emplace(peer, since);
  }
  split_since_.reset();
  return news;
}

// Those that are not back some time after the first one have died meanwhile.
std::optional<PartitionNews> PartitionDetector::look_for_healing(const std::set<PeerId>& linked,
                                                                 Time now) {
  PartitionNews news{.healed = true, .peers = {}, .of = missing_.size()};
  Time lost_at{};
  for (const auto& [peer, since] : missing_) {
    if (!linked.contains(peer)) continue;
    lost_at = news.peers.empty() ? since : std::min(lost_at, since);
    news.peers.push_back(peer);
  }
  if (news.peers.empty()) {
    healing_since_.reset();
    return std::nullopt;
  }
  const Time first_back = healing_since_.value_or(now);
  healing_since_ = first_back;
  if (news.peers.size() < news.of && now - first_back < settles_in) return std::nullopt;
  news.lasted = first_back - lost_at;
  missing_.clear();
  healing_since_.reset();
  return news;
}

}  // namespace moshpit
