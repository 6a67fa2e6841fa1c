// Measures auto mode on a simulated fleet. The exit code is 1 if a bound of the row is missed.
#include <charconv>
#include <cstdint>
#include <cstdio>
#include <ctime>
#include <fmt/format.h>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "sim/swarm/memory.hpp"
#include "sim/training/fleet_benchmark.hpp"

namespace moshpit::sim {
namespace {

constexpr std::string_view usage = R"(Usage: check_fleet ROW [SEED] [KEY=VALUE...]
Rows, with 25M parameters, 100 Mbit/s and round trips of 50 ms:
  equal16    16 equal peers
  albert     the paper's 66 devices, links and 18M parameters; a peer lives 700 s
  churn80, churn128, churn256    so many peers that live 140 s
  thin       24 peers, 6 with uplinks of 30 Mbit/s; the period is that of the others
  homes      16 peers with uplinks of 25 to 1,000 Mbit/s and steps of 1 to 2 s
  outbound   32 peers, 8 with open ports
Keys:
  peers      their number; the shares of thin and outbound-only ones stay
  life       mean seconds until a peer dies and is replaced; 0: never
  silent     the share of deaths that close no links (a third)
  mbit, ms   the rate and the round trip of the links
  seconds    to measure (60)
  warm       seconds before that, without deaths (10)
  millions   of parameters, always in four fragments; below 9 the charges are too high
  moments=1  the optimizer has second moments, as Adam does
  trace=N    prints the steps of peer N, and all deaths and joins
)";

int refuse(const std::string& cause) {
  fmt::print(stderr, "{}\n{}", cause, usage);
  return 2;
}

int check(const FleetRow& row, std::uint64_t seed) {
  const FleetLog print = [](const std::string& line) {
    fmt::print("{}\n", line);
    std::fflush(stdout);
  };
  const FleetFigures figures = run_fleet(row, seed, row.traced ? print : FleetLog());
  fmt::print("{}CPU time            {:.1f} s\n", figures.text(),
             static_cast<double>(std::clock()) / CLOCKS_PER_SEC);
  const std::vector<std::string> misses = figures.misses(row);
  for (const std::string& miss : misses) fmt::print("MISSED: {}\n", miss);
  return misses.empty() ? 0 : 1;
}

int run(std::span<const std::string_view> words) {
  auto row = words.empty() ? std::nullopt : FleetRow::named(words.front());
  if (!row) return refuse("The first argument must name a row.");
  std::uint64_t seed = 1;
  for (const std::string_view word : words.subspan(1)) {
    const auto [end, error] = std::from_chars(word.begin(), word.end(), seed);
    if ((error == std::errc() && end == word.end()) || row->set(word)) continue;
    return refuse(fmt::format("'{}' has an unknown key or a value out of range.", word));
  }
  if (row->traced >= row->peers) return refuse("trace must be less than the number of peers.");
  return check(*row, seed);
}

}  // namespace
}  // namespace moshpit::sim

int main(int argc, char** argv) {
  moshpit::sim::prefer_large_pages();
  const std::vector<std::string_view> words(argv + 1, argv + argc);
  return moshpit::sim::run(words);
}
