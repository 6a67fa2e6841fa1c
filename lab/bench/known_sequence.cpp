#include "lab/bench/known_sequence.hpp"

#include <algorithm>
#include <array>
#include <cmath>
#include <vector>

namespace moshpit {
namespace {

// Prime, and so no multiple of a chunk's size: a chunk in a neighbour's place is noticed.
constexpr std::uint64_t period = 65537;

constexpr std::uint64_t mix(std::uint64_t number) {
  number = (number ^ (number >> 32)) * 0xd6e8feb86659fd93u;
  return number ^ (number >> 32);
}

const std::vector<float>& sequence() {
  static const std::vector<float> values = [] {
    std::vector<float> all(period);
    for (std::uint64_t i = 0; i < period; ++i) {
      all[i] = static_cast<float>(mix((i + 1) * 0x9e3779b97f4a7c15u) >> 40) * 0x1p-24f - 0.5f;
    }
    return all;
  }();
  return values;
}

}  // namespace

KnownSequence::KnownSequence(std::uint64_t member, std::uint64_t step)
    : begin_(mix(member + step * 0xd1342543de82ef95u) % period) {}

// One stretch after the other that lies in one piece.
template <class Item, class Use>
void KnownSequence::visit(std::span<Item> items, std::uint64_t first, Use use) const {
  std::uint64_t at = (begin_ + first) % period;
  while (!items.empty()) {
    const std::size_t size = std::min<std::size_t>(items.size(), period - at);
    use(std::span(sequence()).subspan(at, size), items.first(size));
    items = items.subspan(size);
    at = 0;
  }
}

void KnownSequence::copy_to(std::span<float> values) const {
  visit(values, 0, [](std::span<const float> known, std::span<float> to) {
    std::ranges::copy(known, to.begin());
  });
}

void KnownSequence::add_to(std::span<double> sums, std::uint64_t first) const {
  visit(sums, first, [](std::span<const float> known, std::span<double> to) {
    for (std::size_t i = 0; i < to.size(); ++i) to[i] += known[i];
  });
}

// Compares sums and divides once: a bench spends much of its time here.
double error_of_mean(std::span<const float> values, std::uint64_t first,
                     std::span<const KnownSequence> members, double divisor) {
  if (members.empty()) return 1;
  const auto count = static_cast<double>(members.size());
  std::array<double, 1024> sums;
  std::array<double, sums.size()> worst{};  // of each place of the sums: they do not wait in turn
  while (!values.empty()) {
    const auto part = values.first(std::min(values.size(), sums.size()));
    const auto sum = std::span(sums).first(part.size());
    std::ranges::fill(sum, 0.0);
    for (const KnownSequence& member : members) member.add_to(sum, first);
    for (std::size_t i = 0; i < part.size(); ++i) {
      const double error = std::abs(part[i] * (count / divisor) - sum[i]);
      worst[i] = std::max(worst[i], error < count ? error : count);  // also of what is no number
    }
    values = values.subspan(part.size());
    first += part.size();
  }
  return std::ranges::max(worst) / count;
}

}  // namespace moshpit
