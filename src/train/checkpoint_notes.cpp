#include "train/checkpoint_notes.hpp"

#include <algorithm>
#include <charconv>
#include <cmath>
#include <fmt/format.h>
#include <iterator>
#include <string>
#include <utility>

#include "codec/finite.hpp"

namespace moshpit {
namespace {

constexpr const char* period_steps_note = "period_steps";
constexpr const char* period_samples_note = "period_samples";
constexpr const char* local_section = "local";

}  // namespace

double noted_amount(const Checkpoint& checkpoint, std::string_view name) {
  double amount = 0;
  for (const auto& [noted, text] : checkpoint.notes) {
    if (noted != name) continue;
    std::from_chars(text.data(), std::next(text.data(), std::ssize(text)), amount);
  }
  return amount > 0 && std::isfinite(amount) ? amount : 0;
}

void add_partial_period(Checkpoint& checkpoint, PartialPeriod period) {
  if ((period.steps == 0 && period.parameters.empty()) || !all_finite(period.parameters)) return;
  checkpoint.notes.emplace_back(period_steps_note, std::to_string(period.steps));
  if (period.parameters.empty()) return;
  checkpoint.notes.emplace_back(period_samples_note, fmt::format("{}", period.samples));
  checkpoint.sections.push_back({local_section, std::move(period.parameters)});
}

PartialPeriod partial_period_in(const Checkpoint& checkpoint) {
  const Checkpoint::Section* const local = checkpoint.find(local_section);
  if (local != nullptr && !all_finite(local->values)) return {};
  const double steps = std::min(noted_amount(checkpoint, period_steps_note),
                                static_cast<double>(checkpoint.plan.period));
  return {static_cast<std::uint64_t>(steps), noted_amount(checkpoint, period_samples_note),
          local != nullptr ? local->values : std::vector<float>()};
}

}  // namespace moshpit
