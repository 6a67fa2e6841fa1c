#include "sim/training/fleet_row.hpp"

#include <algorithm>
#include <array>
#include <charconv>
#include <cmath>
#include <functional>
#include <span>
#include <utility>

#include "sim/training/stand_in_charge.hpp"

namespace moshpit::sim {
namespace {

using namespace std::chrono_literals;

constexpr double bytes_of_a_megabit = 125e3;

FleetMachine albert_machine(double samples_per_second, double mbit) {
  const double rate = mbit * bytes_of_a_megabit;
  return {{.bytes_per_second_up = rate, .bytes_per_second_down = rate},
          from_seconds(8 / samples_per_second)};
}

// 32 equal cloud machines, and 34 rented ones of four kinds at 100 to 1,500 Mbit/s.
std::vector<FleetMachine> albert_machines(Random& random, std::optional<double> mbit) {
  constexpr std::array<std::pair<std::size_t, double>, 4> kinds{
      {{16, 5.86}, {12, 13.48}, {4, 17.0}, {2, 27.55}}};
  std::vector<double> speeds;
  for (const auto& [count, speed] : kinds) speeds.insert(speeds.end(), count, speed);
  random.shuffle(std::span(speeds));
  std::vector<FleetMachine> all(32, albert_machine(7.4, mbit.value_or(1000)));
  for (std::size_t i = 0; i < speeds.size(); ++i) {
    const double rank = static_cast<double>(i) / static_cast<double>(speeds.size() - 1);
    all.push_back(albert_machine(speeds[i], mbit.value_or(std::round(100 * std::pow(15, rank)))));
  }
  return all;
}

std::vector<FleetMachine> home_machines() {
  constexpr std::array steps{1000ms, 1000ms, 1500ms, 1000ms, 2000ms};
  std::vector<FleetMachine> all;
  for (const double up :
       {200, 100, 500, 50, 200, 100, 1000, 50, 100, 25, 200, 500, 50, 100, 200, 25}) {
    all.push_back(
        {{.bytes_per_second_up = up * bytes_of_a_megabit,
          .bytes_per_second_down = std::clamp(5 * up, 250.0, 1500.0) * bytes_of_a_megabit},
         steps.at(all.size() % steps.size())});
  }
  return all;
}

struct RowKey {
  std::string_view name;
  double least = 0;
  double most = 0;
  std::function<void(double)> set;
};

std::vector<RowKey> keys_of(FleetRow& row) {
  return {{"peers", 2, 4096, [&](double value) { row.peers = static_cast<std::size_t>(value); }},
          {"life", 0, 1e6, [&](double value) { row.life = from_seconds(value); }},
          {"silent", 0, 1, [&](double value) { row.silent = value; }},
          {"mbit", 0.01, 1e6, [&](double value) { row.mbit = value; }},
          {"ms", 0.01, 1e4, [&](double value) { row.round_trip = from_seconds(value / 1e3); }},
          {"seconds", 1, 1e4, [&](double value) { row.measured = from_seconds(value); }},
          {"warm", 0, 1e4, [&](double value) { row.warm_up = from_seconds(value); }},
          {"millions", 0.1, 1e4, [&](double value) { row.millions = value; }},
          {"moments", 0, 1, [&](double value) { row.has_moments = value > 0; }},
          {"trace", 0, 4095, [&](double value) { row.traced = static_cast<std::size_t>(value); }}};
}

}  // namespace

std::optional<FleetRow> FleetRow::named(std::string_view name) {
  if (name == "equal16") return FleetRow{.peers = 16, .longest_period = 750ms};
  if (name == "churn80") return FleetRow{.peers = 80, .longest_period = 1300ms, .life = 140s};
  if (name == "churn128") return FleetRow{.peers = 128, .longest_period = 1300ms, .life = 140s};
  if (name == "churn256") return FleetRow{.peers = 256, .longest_period = 1600ms, .life = 140s};
  if (name == "thin") return FleetRow{.peers = 24, .longest_period = 1100ms, .thin = 0.25};
  if (name == "outbound") return FleetRow{.peers = 32, .longest_period = 1900ms, .outbound = 0.75};
  if (name == "homes") return FleetRow{.peers = 16, .longest_period = 3s, .is_homes = true};
  if (name != "albert") return std::nullopt;
  return FleetRow{
      .peers = 66, .longest_period = 1100ms, .life = 700s, .is_albert = true, .millions = 18};
}

bool FleetRow::set(std::string_view setting) {
  const std::size_t sign = setting.find('=');
  if (sign == std::string_view::npos) return false;
  const std::string_view text = setting.substr(sign + 1);
  double value = 0;
  const auto [end, error] = std::from_chars(text.begin(), text.end(), value);
  if (error != std::errc() || end != text.end() || std::isnan(value)) return false;
  const std::vector<RowKey> keys = keys_of(*this);
  const auto key = std::ranges::find(keys, setting.substr(0, sign), &RowKey::name);
  if (key == keys.end() || value < key->least || value > key->most) return false;
  key->set(value);
  return true;
}

NetworkModel FleetRow::network() const {
  const Duration one_way = round_trip.value_or(50ms) / 2;
  const bool is_scattered = is_albert && !round_trip;
  return {.latency_min = is_scattered ? 5ms : one_way - one_way / 25,
          .latency_max = is_scattered ? 50ms : one_way + one_way / 25,
          .bytes_per_second = mbit.value_or(100) * bytes_of_a_megabit,
          .bulk_weight = stand_in_bulk_weight(),
          .frames_flow = true,
          .charge = stand_in_charge};
}

std::vector<FleetMachine> FleetRow::machines(Random random) const {
  const auto kinds = is_albert  ? albert_machines(random, mbit)
                     : is_homes ? home_machines()
                                : std::vector<FleetMachine>(1);
  std::vector<FleetMachine> all;
  for (std::size_t i = 0; i < peers; ++i) {
    FleetMachine& machine = all.emplace_back(kinds[i * kinds.size() / peers]);
    const double rest = static_cast<double>(peers - i) / static_cast<double>(peers);
    machine.host.outbound_only = i > 0 && rest <= outbound;
    machine.is_timed = rest > thin;
    if (!machine.is_timed) machine.host.bytes_per_second_up = 30 * bytes_of_a_megabit;
  }
  return all;
}

}  // namespace moshpit::sim
