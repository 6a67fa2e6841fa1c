#include "peer/listening.hpp"

#include <algorithm>

#include "base/address.hpp"

namespace moshpit {
namespace {

// Only where the invite names IPv6 numbers are there members that have no IPv4.
bool names_ipv6(const Invite& invite) {
  return std::ranges::any_of(invite.addresses,
                             [](const std::string& address) { return address.starts_with('['); });
}

}  // namespace

Reach reach_of(const Invite& invite) {
  Reach farthest = Reach::machine;
  for (const std::string& address : invite.addresses) {
    const auto parsed = Address::parse(address);
    farthest = std::max(farthest, parsed ? reach_of(parsed->host) : Reach::anywhere);
  }
  return farthest;
}

std::string where_to_listen(const PeerOptions& options, const Invite* joins) {
  if (!options.listen.empty()) return options.listen;
  const bool meets_ipv6 = joins && names_ipv6(*joins);
  if (const auto advertised = Address::parse(options.advertise)) {  // a wrong one is told later
    const bool is_ipv6 = meets_ipv6 || advertised->host.find(':') != std::string::npos;
    return Address{is_ipv6 ? "::" : "0.0.0.0", advertised->port}.text();
  }
  const bool others_dial = joins && !options.observer && reach_of(*joins) != Reach::machine;
  if (!others_dial) return "127.0.0.1:0";
  return meets_ipv6 ? "[::]:0" : "0.0.0.0:0";
}

}  // namespace moshpit
