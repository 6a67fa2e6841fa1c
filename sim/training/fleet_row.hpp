// FleetRow: one row of the fleet benchmark, with its machines, links, churn and bound. Pure.
#pragma once

#include <chrono>
#include <cstddef>
#include <optional>
#include <string_view>
#include <vector>

#include "base/random.hpp"
#include "moshpit/time.hpp"
#include "sim/options.hpp"

namespace moshpit::sim {

struct FleetMachine {
  HostOptions host;
  Duration local_step = std::chrono::milliseconds(200);
  bool is_timed = true;  // it counts for the period and the gaps
};

struct FleetRow {
  std::size_t peers = 16;
  Duration longest_period{0};  // that passes
  Duration life{0};            // of a peer, on average; 0: nobody dies
  double silent = 1.0 / 3;     // the share of deaths that close no links
  double thin = 0;             // the share of peers with uplinks of 30 Mbit/s
  double outbound = 0;         // the share of outbound-only peers
  bool is_albert = false;      // the devices and links of the paper's preemptible fleet
  bool is_homes = false;       // uplinks of 25 to 1,000 Mbit/s, and steps of 1 to 2 s
  double millions = 25;        // of parameters
  bool has_moments = false;
  std::optional<double> mbit{};          // of all links; without it 100, or the paper's
  std::optional<Duration> round_trip{};  // without it 50 ms, or the paper's
  Duration warm_up = std::chrono::seconds(10);
  Duration measured = std::chrono::seconds(60);
  std::optional<std::size_t> traced{};  // the machine whose steps are logged

  static std::optional<FleetRow> named(std::string_view name);
  // Takes "key=value". False if the key is unknown or the value is out of range.
  bool set(std::string_view setting);

  bool has_churn() const { return life > Duration{0}; }
  NetworkModel network() const;
  // The first one has an open port.
  std::vector<FleetMachine> machines(Random random) const;
};

}  // namespace moshpit::sim
