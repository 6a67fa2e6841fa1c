#include "average/proximity.hpp"

#include <algorithm>
#include <chrono>
#include <cmath>
#include <numeric>

namespace moshpit {
namespace {

// Within a building or a data center, a small answer takes less.
constexpr Duration quick_answer = std::chrono::milliseconds(5);
// Differences below this are those of schedulers.
constexpr Duration least_distance = std::chrono::microseconds(500);
constexpr int times_of_a_gap = 4;
// Before a distance is believed.
constexpr int least_tries = 4;
// The pause between two probes of a peer triples, so that the first second has the needed tries.
constexpr double first_pause = 0.05;  // seconds
constexpr double longest_pause = 600;
// In a round of less, the members' notes take about as many bytes as their values.
constexpr double least_model_bytes = 16 << 10;
// An outage does not make a peer a stranger.
constexpr Duration remembered_for = std::chrono::minutes(10);

Duration pause_after(int tries) {
  return from_seconds(std::min(first_pause * std::pow(3, tries - 1), longest_pause));
}

std::uint16_t short_name_of(const PeerId& peer) {
  return read_little_endian<std::uint16_t>(peer.bytes);
}

}  // namespace

// A limit holds for all links alike, so behind a low one no peer is near. With a tiny model, the
// probes would cost a slow link more than its rounds do.
std::size_t Proximity::largest_probe(double model_bytes, double limit) {
  const auto largest = static_cast<double>(probe_sizes.back());
  const bool is_limited = limit > 0 && largest / limit > seconds(quick_answer);
  return is_limited || model_bytes < least_model_bytes ? 0 : probe_sizes.back();
}

void Proximity::see(std::span<const PeerId> linked, Time now) {
  seen_at_ = now;
  for (const PeerId& peer : linked) {
    const auto [one, is_new] = peers_.try_emplace(peer);
    one->second.linked_at = now;
    if (is_new) queue_.emplace(one->second.due, peer);
  }
  std::erase_if(peers_, [&](const auto& one) {
    return now - one.second.linked_at > remembered_for &&
           queue_.erase({one.second.due, one.first}) > 0;
  });
}

std::optional<Proximity::Probe> Proximity::next(Time now) {
  for (auto due = queue_.begin(); due != queue_.end() && due->first <= now; ++due) {
    const Distance& one = peers_.at(due->second);
    if (!is_linked(one) || (one.stage > 0 && std::exchange(asks_for_bytes_, true))) continue;
    return Probe{queue_.extract(due).value().second, one.stage};
  }
  return std::nullopt;
}

Proximity::Distance& Proximity::end(const Probe& probe) {
  if (probe.stage > 0) asks_for_bytes_ = false;
  return peers_.at(probe.peer);
}

void Proximity::answered(const Probe& probe, std::uint32_t name, Duration took, Time now) {
  Distance& one = end(probe);
  one.name = name;
  const std::size_t size = probe_sizes.at(one.stage);
  if (size == 0) one.round_trip = std::max(took, least_distance);
  // If the bytes take most of a quick answer's time, the largest probe need not be sent to time it.
  if (took <= quick_answer && took >= times_of_a_gap * one.round_trip && size > 0)
    took = one.round_trip + (took - one.round_trip) * static_cast<int>(probe_sizes.back() / size);
  if (took <= quick_answer && size < largest_probe_) {
    ++one.stage;
    one.least = Duration::max();
    one.tries = one.failures = 0;
  } else {
    one.least = std::min(one.least, took);
    one.due = now + pause_after(++one.tries);
  }
  queue_.emplace(one.due, probe.peer);
}

void Proximity::failed(const Probe& probe, Time now) {
  Distance& one = end(probe);
  one.due = now + pause_after(least_tries + one.failures++);
  queue_.emplace(one.due, probe.peer);
}

// The distance of a peer that has not come to the largest probe is only a lower bound.
std::optional<Duration> Proximity::radius(int tries) const {
  std::vector<Distance> known;
  for (const auto& [peer, one] : peers_) {
    if (is_linked(one) && one.tries >= tries) known.push_back(one);
  }
  std::ranges::stable_sort(known, {}, &Distance::least);
  for (std::size_t i = 0; i + 1 < known.size() && known[i].stage + 1 == probe_sizes.size(); ++i) {
    const Duration radius = std::max(known[i].least, least_distance);
    if (known[i + 1].least >= times_of_a_gap * radius) return radius;
  }
  return std::nullopt;
}

std::vector<PeerId> Proximity::neighbors() const { return neighbors_after(least_tries); }

std::vector<PeerId> Proximity::neighbors_after(int tries) const {
  const std::optional<Duration> limit = radius(tries);
  std::vector<PeerId> near;
  for (const auto& [peer, one] : peers_) {
    const bool is_close = limit && one.tries >= tries && one.least <= *limit;
    const bool are_named = name_ != 0 && one.name != 0;
    if (is_linked(one) && (are_named ? one.name == name_ : is_close)) near.push_back(peer);
  }
  return near;
}

bool Proximity::is_measuring() const {
  return largest_probe_ > 0 && std::ranges::any_of(peers_, [this](const auto& entry) {
           const Distance& one = entry.second;
           return is_linked(one) && one.tries < least_tries && one.failures == 0;
         });
}

double Proximity::share_of_site() const {
  const std::size_t near = neighbors().size();
  const auto all = std::ranges::count_if(peers_, [&](auto& one) { return is_linked(one.second); });
  return near == 0 ? 0 : static_cast<double>(near + 1) / static_cast<double>(all + 1);
}

Neighbors short_names_of(std::span<const PeerId> peers) {
  Neighbors names(std::min(peers.size(), most_neighbors));
  std::ranges::transform(peers.first(names.size()), names.begin(), short_name_of);
  return names;
}

Sites sites_of(std::span<const PeerId> members, std::span<const Neighbors> neighbors) {
  const auto names = [&](std::size_t one, std::size_t other) {
    return std::ranges::count(neighbors[one], short_name_of(members[other])) > 0;
  };
  Sites sites(members.size());
  std::iota(sites.begin(), sites.end(), std::uint16_t{0});
  std::size_t count = sites.size();
  for (std::size_t one = 0; one < sites.size(); ++one) {
    for (std::size_t other = 0; other < one; ++other) {
      if (sites[one] == sites[other] || !names(one, other) || !names(other, one)) continue;
      const auto [first, second] = std::minmax({sites[one], sites[other]});
      std::ranges::replace(sites, second, first);
      --count;
    }
  }
  return count == 1 || count == sites.size() ? Sites() : sites;
}

}  // namespace moshpit
