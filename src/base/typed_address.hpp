// An address as people type it. Address::parse() reads only the complete form, which peers send.
// Any thread.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "base/address.hpp"

namespace moshpit {

// At least one of the two parts is there.
struct TypedAddress {
  std::string host;  // empty if it was left out
  std::optional<std::uint16_t> port;

  Address completed(const std::string& default_host, std::uint16_t default_port) const {
    return {host.empty() ? default_host : host, port.value_or(default_port)};
  }
};

// "HOST:PORT", "HOST", ":PORT" or "PORT", also with blanks, quotes or a scheme such as tcp://. The
// host "*" is 0.0.0.0. ErrorCode::invalid_argument names the part that is wrong.
Result<TypedAddress> typed_address(std::string_view text);

}  // namespace moshpit
