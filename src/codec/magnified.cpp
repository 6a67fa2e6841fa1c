#include "codec/magnified.hpp"

#include <algorithm>
#include <cmath>
#include <limits>

namespace moshpit {
namespace {

// It takes the place of a mask's block index. No chunk of a round has so many blocks.
constexpr std::uint16_t list_marker = 0xffff;
constexpr std::size_t header_size = sizeof(list_marker) + 1;
constexpr std::size_t longest_list = std::numeric_limits<std::uint8_t>::max();
// A value lies in one row and one column. More would only cost each reader time.
constexpr std::size_t most_coverings = 2;

// How many of the values lie before this place.
std::size_t count_before(const Magnified& one, std::size_t place) {
  return place <= one.first ? 0 : std::min(one.count, (place - one.first - 1) / one.stride + 1);
}

// Seven bits in a byte, the lowest first. The eighth says that more follow.
void append_number(std::size_t number, Bytes& out) {
  for (; number >= 0x80; number >>= 7U) out.push_back(static_cast<std::byte>(number | 0x80U));
  out.push_back(static_cast<std::byte>(number));
}

// False if it is cut off, or longer than three bytes.
bool take_number(ByteView& rest, std::size_t& number) {
  number = 0;
  for (std::size_t i = 0; i < std::min<std::size_t>(rest.size(), 3); ++i) {
    const auto byte = std::to_integer<std::size_t>(rest[i]);
    number |= (byte & 0x7fU) << 7 * i;
    if (byte >= 0x80) continue;
    rest = rest.subspan(i + 1);
    return true;
  }
  return false;
}

// An entry begins with one number: the distance from the previous entry, two bits for the factor,
// and one that says whether a new stride and count follow. Most entries take one or two bytes.
void append_entry(const Magnified& one, const Magnified& previous, Bytes& out) {
  const bool has_shape = one.stride != previous.stride || one.count != previous.count;
  append_number((one.first - previous.first) << 3U | (one.bits - 1U) << 1U | (has_shape ? 1 : 0),
                out);
  if (!has_shape) return;
  append_number(one.stride, out);
  append_number(one.count, out);
}

// `one` is the previous entry at first.
bool take_entry(ByteView& rest, Magnified& one) {
  static_assert(Magnified::most_bits == 4);
  std::size_t head = 0;
  if (!take_number(rest, head)) return false;
  one.first += head >> 3U;
  one.bits = static_cast<std::uint8_t>((head >> 1U & 3U) + 1);
  return (head & 1U) == 0 || (take_number(rest, one.stride) && take_number(rest, one.count));
}

bool is_valid(const Magnified& one, std::size_t elements) {
  return one.stride > 0 && one.count > 0 && count_before(one, elements) == one.count;
}

}  // namespace

std::span<const Magnified> magnified_near(std::span<const Magnified> all, std::size_t begin,
                                          std::size_t elements) {
  const auto is_outside = [=](const Magnified& one) {
    return count_before(one, begin) == count_before(one, begin + elements);
  };
  while (!all.empty() && is_outside(all.front())) all = all.subspan(1);
  while (!all.empty() && is_outside(all.back())) all = all.first(all.size() - 1);
  return all;
}

std::vector<Magnified> magnified_in_chunk(std::span<const Magnified> all, std::size_t begin,
                                          std::size_t elements) {
  std::vector<Magnified> list;
  std::size_t room = most_coverings * elements;
  for (const Magnified& one : all) {
    const std::size_t skipped = count_before(one, begin);
    const std::size_t count = count_before(one, begin + elements) - skipped;
    if (count == 0 || count > room || list.size() == longest_list) continue;
    room -= count;
    list.push_back(
        {one.first + skipped * one.stride - begin, count > 1 ? one.stride : 1, count, one.bits});
  }
  std::ranges::stable_sort(list, {}, &Magnified::first);
  return list;
}

void append_magnified(std::span<const Magnified> list, Bytes& out) {
  if (list.empty()) return;
  append_little_endian(out, list_marker);
  out.push_back(static_cast<std::byte>(list.size()));
  Magnified previous;
  for (const Magnified& one : list) append_entry(one, std::exchange(previous, one), out);
}

std::optional<std::vector<Magnified>> take_magnified(ByteView& rest, std::size_t elements) {
  std::vector<Magnified> list;
  if (rest.size() < header_size || read_little_endian<std::uint16_t>(rest) != list_marker)
    return list;
  const auto length = std::to_integer<std::size_t>(rest[header_size - 1]);
  if (length == 0) return std::nullopt;
  rest = rest.subspan(header_size);
  std::size_t room = most_coverings * elements;
  for (Magnified one; list.size() < length; list.push_back(one)) {
    if (!take_entry(rest, one) || !is_valid(one, elements) || one.count > room) return std::nullopt;
    room -= one.count;
  }
  return list;
}

void Magnifier::find_values(const Stretch& stretch) {
  values_.clear();
  for (const Magnified& one : list_) {
    const std::size_t end = count_before(one, stretch.first + stretch.size);
    for (std::size_t i = count_before(one, stretch.first); i < end; ++i) {
      values_.push_back(
          {one.first + i * one.stride - stretch.first, static_cast<float>(1U << one.bits)});
    }
  }
  std::ranges::sort(values_, {},
                    [](const Value& one) { return std::pair(one.place, -one.factor); });
  const auto same_place = [](const Value& a, const Value& b) { return a.place == b.place; };
  values_.erase(std::unique(values_.begin(), values_.end(), same_place), values_.end());
}

std::span<const float> Magnifier::magnify(std::span<const float> stretch,
                                          StretchValues& room) const {
  if (values_.empty()) return stretch;
  std::ranges::copy(stretch, room.begin());
  constexpr float largest = std::numeric_limits<float>::max();
  for (const auto& [place, factor] : values_) {
    if (std::isfinite(room[place]))
      room[place] = std::clamp(room[place] * factor, -largest, largest);
  }
  return {room.data(), stretch.size()};
}

}  // namespace moshpit
