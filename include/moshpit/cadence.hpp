// Cadence: how often and how precisely a run in auto mode averages at the moment, and why.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "moshpit/codec.hpp"
#include "moshpit/time.hpp"

namespace moshpit {

// What keeps the period from being shorter.
enum class CadenceLimit : std::uint8_t {
  local_steps,  // nothing: the model is averaged after each local step
  bandwidth,
  latency,
  cpu,
  alone,  // there is no other peer
};

// "local_steps", "bandwidth", "latency", "cpu" or "alone".
std::string_view name_of(CadenceLimit limit);

struct Cadence {
  Duration period{0};      // in which each fragment is averaged once
  Duration local_step{0};  // of the fastest peer
  Codec codec = Codec::int1;
  CadenceLimit limit = CadenceLimit::local_steps;
  std::uint64_t bytes_per_second = 0;  // that the busiest peer sends; it receives as many

  double period_in_steps() const;
  double gigabytes_per_hour() const;
  // "Averaging every 2.8 steps (0.56 s) in int1, limited by the bandwidth."
  std::string sentence() const;
  // "Each machine sends up to 36 GB an hour."
  std::string traffic_sentence() const;

  bool operator==(const Cadence&) const = default;
};

}  // namespace moshpit
