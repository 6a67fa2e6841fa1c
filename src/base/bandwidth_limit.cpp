#include "moshpit/bandwidth_limit.hpp"

#include <algorithm>
#include <fmt/format.h>
#include <string>

#include "base/typed_number.hpp"
#include "base/typed_text.hpp"

namespace moshpit {
namespace {

constexpr std::uint64_t largest = 1'000'000'000'000;

// The slash between UP and DOWN, as opposed to that of "MB/s".
std::size_t dividing_slash(std::string_view text) {
  const std::string lower = lower_case(text);
  std::size_t slash = lower.find('/');
  while (slash != std::string::npos && lower[slash + 1] == 's') slash = lower.find('/', slash + 1);
  return slash;
}

Result<std::uint64_t> parse_rate(std::string_view text) {
  const auto wrong = [](const std::string& why) { return Error(ErrorCode::invalid_argument, why); };
  if (trimmed(text).empty()) return wrong("a rate is missing");
  auto rate = typed_rate(text);
  if (!rate || *rate == 0 || (*rate >= BandwidthLimit::least && *rate <= largest)) return rate;
  return wrong(fmt::format("a rate must be from {}K to {}G bytes per second, but one is {}",
                           BandwidthLimit::least / 1000, largest / 1'000'000'000, *rate));
}

}  // namespace

bool BandwidthLimit::is_usable() const {
  return (up == 0 || up >= least) && (down == 0 || down >= least);
}

std::uint64_t BandwidthLimit::slower() const {
  return up == 0 || down == 0 ? std::max(up, down) : std::min(up, down);
}

Result<BandwidthLimit> BandwidthLimit::parse(std::string_view text) {
  text = unquoted(text);
  const std::size_t slash = dividing_slash(text);
  const auto up = parse_rate(text.substr(0, slash));
  const auto down = slash == std::string_view::npos ? up : parse_rate(text.substr(slash + 1));
  if (up && down) return BandwidthLimit{*up, *down};
  return Error(ErrorCode::invalid_argument,
               fmt::format("The bandwidth limit '{}' is invalid: {}. Write UP/DOWN, such as "
                           "10M/50M, or one rate for both. 0 means no limit.",
                           printable(text), (up ? down : up).error().message()));
}

}  // namespace moshpit
