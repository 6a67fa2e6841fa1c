#include "moshpit/bandwidth_limit.hpp"

#include <algorithm>
#include <charconv>
#include <fmt/format.h>
#include <optional>

namespace moshpit {
namespace {

constexpr std::uint64_t largest = 1'000'000'000'000;

std::optional<std::uint64_t> factor_of(std::string_view suffix) {
  if (suffix.empty()) return 1;
  if (suffix == "K" || suffix == "k") return 1'000;
  if (suffix == "M" || suffix == "m") return 1'000'000;
  if (suffix == "G" || suffix == "g") return 1'000'000'000;
  return std::nullopt;
}

std::optional<std::uint64_t> parse_rate(std::string_view text) {
  std::uint64_t number = 0;
  const char* const end = text.data() + text.size();
  const auto [stop, error] = std::from_chars(text.data(), end, number);
  const auto factor = factor_of(std::string_view(stop, static_cast<std::size_t>(end - stop)));
  if (error != std::errc() || !factor || number > largest / *factor) return std::nullopt;
  const std::uint64_t rate = number * *factor;
  return rate;
}

}  // namespace

bool BandwidthLimit::is_usable() const {
  return (up == 0 || up >= least) && (down == 0 || down >= least);
}

std::uint64_t BandwidthLimit::slower() const {
  return up == 0 || down == 0 ? std::max(up, down) : std::min(up, down);
}

Result<BandwidthLimit> BandwidthLimit::parse(std::string_view text) {
  const std::size_t slash = text.find('/');
  if (slash != std::string_view::npos) {
    const auto up = parse_rate(text.substr(0, slash));
    const auto down = parse_rate(text.substr(slash + 1));
    if (up && down && BandwidthLimit{*up, *down}.is_usable()) return BandwidthLimit{*up, *down};
  }
  return Error(ErrorCode::invalid_argument,
               fmt::format("The bandwidth limit '{}' is invalid: write UP/DOWN in bytes per "
                           "second, such as 10M/50M. Each must be at least {}K, or 0 for no limit.",
                           text, BandwidthLimit::least / 1000));
}

}  // namespace moshpit
