#include "base/typed_address.hpp"

#include <algorithm>
#include <charconv>
#include <fmt/format.h>
#include <utility>
#include <vector>

#include "base/typed_text.hpp"

namespace moshpit {
namespace {

Error not_an_address(std::string_view text, std::string_view fix) {
  return Error(ErrorCode::invalid_argument,
               fmt::format("'{}' is not an address: {}.", printable(text), fix));
}

template <class Number>
std::optional<Number> decimal(std::string_view digits) {
  Number number = 0;
  const auto [stop, error] = std::from_chars(digits.begin(), digits.end(), number);
  return error == std::errc() && stop == digits.end() ? std::optional(number) : std::nullopt;
}

bool has_only(std::string_view text, std::string_view characters) {
  return !text.empty() && text.find_first_not_of(characters) == std::string_view::npos;
}

std::string_view without_scheme(std::string_view text) {
  for (const std::string_view scheme : {"tcp://", "http://"}) {
    if (!lower_case(text).starts_with(scheme)) continue;
    text.remove_prefix(scheme.size());
    if (text.ends_with('/')) text.remove_suffix(1);
  }
  return text;
}

std::pair<std::string_view, std::string_view> host_and_port(std::string_view text) {
  if (has_only(text, "0123456789")) return {"", text};
  if (text == "::") return {"[::]", ""};
  if (text == "::1") return {"[::1]", ""};
  const std::size_t colon = text.rfind(':');
  if (colon == std::string_view::npos || text.ends_with(']')) return {text, ""};
  return {trimmed(text.substr(0, colon)), trimmed(text.substr(colon + 1))};
}

// The system would read 010 as 8, and 192.168.1 as 192.168.0.1.
std::optional<std::string> ipv4_in_decimal(std::string_view host) {
  if (host == "0" || host == "127.1") return std::string(host);  // customary abbreviations
  std::vector<unsigned> parts;
  for (std::size_t begin = 0; begin <= host.size();) {
    const std::size_t end = std::min(host.find('.', begin), host.size());
    const auto part = decimal<std::uint8_t>(host.substr(begin, end - begin));
    if (!part) return std::nullopt;
    parts.push_back(*part);
    begin = end + 1;
  }
  if (parts.size() != 4) return std::nullopt;
  return fmt::format("{}", fmt::join(parts, "."));
}

}  // namespace

Result<TypedAddress> typed_address(std::string_view text) {
  constexpr std::string_view form = "write HOST:PORT, such as 192.0.2.7:4000 or [2001:db8::7]:4000";
  text = unquoted(text);
  const auto [host, port] = host_and_port(without_scheme(text));
  if (host.empty() && port.empty()) return not_an_address(text, form);
  TypedAddress address;
  if (has_only(host, "0123456789.")) {
    const auto numbers = ipv4_in_decimal(host);
    if (!numbers) return not_an_address(text, "an IPv4 address has four numbers from 0 to 255");
    address.host = *numbers;
  } else if (!host.empty()) {
    const auto parsed = Address::parse(fmt::format("{}:0", host == "*" ? "0.0.0.0" : host));
    if (!parsed) return not_an_address(text, form);
    address.host = parsed->host;
  }
  if (port.empty()) return address;
  address.port = decimal<std::uint16_t>(port);
  if (!address.port) return not_an_address(text, "the port must be a number from 0 to 65535");
  return address;
}

}  // namespace moshpit
