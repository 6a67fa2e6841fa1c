// What a simulated network and the hosts on it are like.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>

#include "base/bytes.hpp"
#include "moshpit/time.hpp"

namespace moshpit::sim {

struct NetworkModel {
  // Of every parcel: drawn evenly between the two, and then the jitter on top.
  Duration latency_min = std::chrono::milliseconds(1);
  Duration latency_max = std::chrono::milliseconds(5);
  Duration jitter_mean{0};  // exponential: one in twenty is three times the mean or more
  double loss = 0;          // a lost packet costs a retransmission time-out, as TCP shows it
  double bytes_per_second = 125e6;  // of each host, each direction, if it does not say otherwise
  // A byte of a bulk frame takes as long on the wires as so many: a small vector stands for a large
  // one, and what peers say to one another is as small as ever.
  double bulk_weight = 1;
  // Frames pass the receiver's wire while they come, beside those of others, as on a real line, so
  // that all end together. Otherwise those that come at one moment take turns there. That is a
  // little slower, and what peers take their lines for (reduce/measured_bandwidth.hpp) is nearer to
  // the truth: of frames that end together it sees up to twice the rate.
  bool frames_flow = false;
  // The bytes that a bulk frame takes on the wires. If it is set, bulk_weight is only what peers
  // multiply their own counts by.
  std::size_t (*charge)(ByteView frame) = nullptr;
};

// What the usual device takes for what a peer computes beside its training. Meanwhile it does
// nothing else.
struct ComputeCosts {
  Duration sign{0};
  Duration verify{0};
  Duration mebibyte{0};  // sent or received: coding, encryption, sums
};

struct HostOptions {
  bool outbound_only = false;  // accepts no connections, as behind a NAT
  bool unaware = false;        // and its programs do not know: they say where they listen
  // If not 0: behind the router of this house. Nobody is let in from elsewhere, where all of the
  // house seem to come from one host.
  std::uint32_t house = 0;
  std::optional<double> bytes_per_second_up = std::nullopt;
  std::optional<double> bytes_per_second_down = std::nullopt;
  double clock_rate = 1;  // its seconds in one of the world's
  double speed = 1;       // of its device: work takes so many times less than on the usual one
  ComputeCosts costs = {};
  // Ed25519 (net/identity.hpp) instead of the hash of sim/credentials.hpp.
  bool real_signatures = false;
  bool has_forwarded_port = false;  // of its house's router, so anybody can dial it
  bool keeps_ports = false;  // its NAT does, so that a hole can be punched to another such host

  // The index of a host that stands for its site's link. Frames to and from hosts with another
  // gateway share that host's wires instead of passing this one's. Requires: a world without
  // threads, in which this host does not vanish.
  std::optional<std::uint32_t> gateway = std::nullopt;
  // Of a gateway: what it adds to each frame's latency, and to that of a frame which finds its
  // uplink busy.
  Duration delay{0};
  Duration queue{0};
};

}  // namespace moshpit::sim
