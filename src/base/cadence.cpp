#include "moshpit/cadence.hpp"

#include <array>
#include <fmt/format.h>

namespace moshpit {

std::string_view name_of(CadenceLimit limit) {
  constexpr std::array names{"local_steps", "bandwidth", "latency", "cpu", "alone"};
  return names.at(static_cast<std::size_t>(limit));
}

double Cadence::period_in_steps() const {
  return local_step > Duration{0} ? seconds(period) / seconds(local_step) : 1;
}

double Cadence::gigabytes_per_hour() const {
  return static_cast<double>(bytes_per_second) * 3600 / 1e9;
}

std::string Cadence::sentence() const {
  if (limit == CadenceLimit::alone) return "Not averaging, because no other peer takes part.";
  if (limit == CadenceLimit::local_steps) {
    return fmt::format("Averaging after every step ({:.2f} s) in {}: links and CPUs keep up.",
                       seconds(period), name_of(codec));
  }
  return fmt::format("Averaging every {:.1f} steps ({:.2f} s) in {}, limited by the {}.",
                     period_in_steps(), seconds(period), name_of(codec),
                     limit == CadenceLimit::cpu ? "CPU time that it takes" : name_of(limit));
}

std::string Cadence::traffic_sentence() const {
  const double amount = gigabytes_per_hour();
  return fmt::format("Each machine sends up to {:.{}f} GB an hour.", amount, amount < 10 ? 2 : 0);
}

}  // namespace moshpit
