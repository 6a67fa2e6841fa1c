#include "moshpit/goodput.hpp"

#include <algorithm>
#include <fmt/format.h>
#include <functional>
#include <numeric>

namespace moshpit {

double TimeUse::total() const { return std::accumulate(seconds.begin(), seconds.end(), 0.0); }

double TimeUse::share(Kind kind) const { return total() > 0 ? seconds.at(kind) / total() : 0; }

TimeUse::Kind TimeUse::largest_loss() const {
  return static_cast<Kind>(std::max_element(seconds.begin() + joining, seconds.end()) -
                           seconds.begin());
}

std::string TimeUse::text() const {
  constexpr std::array phrases{"training",          "joining the run",    "waiting for averages",
                               "copying the model", "saving checkpoints", "work that was dropped"};
  std::string own = fmt::format("{:.0f}%", 100 * goodput());
  const double lost = 100 * share(largest_loss());
  if (lost <= 0.5) return own;
  return fmt::format("{}; {:.0f}% went into {}", own, lost, phrases.at(largest_loss()));
}

TimeUse& TimeUse::operator+=(const TimeUse& other) {
  std::ranges::transform(seconds, other.seconds, seconds.begin(), std::plus());
  return *this;
}

}  // namespace moshpit
