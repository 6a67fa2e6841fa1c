#include "base/typed_duration.hpp"

#include <array>
#include <charconv>
#include <string>
#include <utility>

#include "base/typed_text.hpp"

namespace moshpit {

Result<Duration> typed_duration(std::string_view text) {
  constexpr double day = 86400;
  constexpr std::array<std::pair<std::string_view, double>, 5> units{
      {{"seconds", 1}, {"minutes", 60}, {"hours", 3600}, {"days", day}, {"weeks", 7 * day}}};
  const std::string_view typed = unquoted(text);
  double count = 0;
  const char* const end = std::from_chars(typed.data(), typed.data() + typed.size(), count).ptr;
  const std::string_view given =
      trimmed(typed.substr(static_cast<std::size_t>(end - typed.data())));
  const std::string unit = given == "M" ? "months" : lower_case(given);
  for (const auto& [name, length] : units) {
    const double total = count * length;
    if (!unit.empty() && name.starts_with(unit) && total >= 1 && total <= 36525 * day) {
      return from_seconds(total);
    }
  }
  return Error(ErrorCode::invalid_argument,
               "'" + printable(typed) +
                   "' is not a time from 1 second to 100 years. Write a number and one of the "
                   "units s, m, h, d and w, such as 30d.");
}

}  // namespace moshpit
