// Proximity: which peers are in this peer's site, from the time that their answers take. Pure.
//
// A peer's distance is the least time in which it has answered a probe. A busy machine or a queue
// can only add to that time, so the least of several tries is near the truth. The site ends at the
// first gap among the sorted distances. Without a gap, no link is worth sparing.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <utility>
#include <vector>

#include "base/provenance.hpp"
#include "moshpit/ids.hpp"
#include "moshpit/report.hpp"
#include "moshpit/time.hpp"

namespace moshpit {

class Proximity {
 public:
  // Bytes of an answer. A peer gets the next size only if it was quick with the previous one, so
  // slow links carry little.
  static constexpr std::array<std::size_t, 3> probe_sizes{0, 8U << 10U, 64U << 10U};

  struct Probe {
    PeerId peer;
    std::size_t stage = 0;  // an index of probe_sizes
  };

  // The largest probe that is worth its bytes. `model_bytes`: packed in one bit. `limit`: this
  // peer's own, in bytes a second, or 0.
  static std::size_t largest_probe(double model_bytes, double limit);

  // `name`: a hash of the site that the user has named, or 0. Without the largest size of probes,
  // only names count.
  explicit Proximity(std::uint32_t name = 0, std::size_t largest_probe = probe_sizes.back())
      : name_(name), largest_probe_(largest_probe) {}

  // The trainers that are connected now.
  void see(std::span<const PeerId> linked, Time now);
  // The probe that has been due for longest. It is then under way until it is answered or has
  // failed. Empty probes may be so together, but larger ones would delay each other.
  std::optional<Probe> next(Time now);
  void answered(const Probe& probe, std::uint32_t name, Duration took, Time now);
  void failed(const Probe& probe, Time now);

  std::vector<PeerId> neighbors() const;
  // By the first answers, for a choice that cannot wait and may be wrong.
  std::vector<PeerId> likely_neighbors() const { return neighbors_after(1); }
  // Whether a peer that answers has had too few tries, so that neighbors() may be incomplete.
  bool is_measuring() const;
  // Of the connected trainers and this one. 0 if it has no neighbor.
  double share_of_site() const;

 private:
  struct Distance {
    std::size_t stage = 0;
    Duration least = Duration::max();  // at that stage
    int tries = 0;                     // likewise
    int failures = 0;
    Duration round_trip{};  // of the last empty probe
    std::uint32_t name = 0;
    Time due{};
    Time linked_at{};
  };

  bool is_linked(const Distance& one) const { return one.linked_at == seen_at_; }
  Distance& end(const Probe& probe);
  std::optional<Duration> radius(int tries) const;
  std::vector<PeerId> neighbors_after(int tries) const;

  std::uint32_t name_;
  std::size_t largest_probe_;
  std::map<PeerId, Distance> peers_;
  std::set<std::pair<Time, PeerId>> queue_;  // those without a probe under way, by their due time
  Time seen_at_{};
  bool asks_for_bytes_ = false;
};

Neighbors short_names_of(std::span<const PeerId> peers);

// Members are in one site if a chain of members joins them, in which each names the next one as a
// neighbor and is named by it. Requires: one list for each member.
Sites sites_of(std::span<const PeerId> members, std::span<const Neighbors> neighbors);

}  // namespace moshpit
