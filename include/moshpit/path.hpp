// Path: how the connection between two peers came about, and which way its bytes take.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <string_view>

namespace moshpit {

// The numbers are part of the wire format.
enum class Path : std::uint8_t {
  direct,   // to an open port
  lan,      // between two machines behind one router, whom a helper has introduced
  punched,  // through both NATs, likewise
  proxied,  // to an open port, through this machine's HTTP proxy
  relayed,  // helpers carry every byte
};

constexpr std::string_view name_of(Path path) {
  constexpr std::array names{"direct", "lan", "punched", "proxied", "relayed"};
  return names.at(static_cast<std::size_t>(path));
}

}  // namespace moshpit
