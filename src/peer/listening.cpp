#include "peer/listening.hpp"

#include <algorithm>

#include "base/address.hpp"
#include "base/typed_address.hpp"
#include "net/own_host.hpp"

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
  const bool meets_ipv6 = joins && names_ipv6(*joins);
  const auto listen = typed_address(options.listen);  // wrong ones are told later
  const auto advertised = typed_address(options.advertise);
  if (!listen && !options.listen.empty()) return options.listen;
  if (listen || advertised) {
    const TypedAddress outside = advertised ? *advertised : TypedAddress();
    const bool is_ipv6 = meets_ipv6 || outside.host.find(':') != std::string::npos;
    const TypedAddress given = listen ? *listen : TypedAddress();
    return given.completed(is_ipv6 ? "::" : "0.0.0.0", outside.port.value_or(0)).text();
  }
  const bool others_dial = joins && !options.observer && reach_of(*joins) != Reach::machine;
  if (!others_dial) return "127.0.0.1:0";
  return meets_ipv6 ? "[::]:0" : "0.0.0.0:0";
}

std::vector<MeetingPort> meeting_ports(const PeerOptions& options, const Invite& invite) {
  if (options.outbound_only || !options.listen.empty() || !options.advertise.empty()) return {};
  const bool stays_here = reach_of(invite) == Reach::machine;
  const std::string wildcard = names_ipv6(invite) ? "::" : "0.0.0.0";
  std::vector<MeetingPort> ports;
  for (const std::string& text : invite.addresses) {
    const auto point = Address::parse(text);
    if (!point) continue;
    const Address listen{stays_here ? point->host : wildcard, point->port};
    ports.push_back({listen.text(), is_own_host(point->host)});
  }
  std::ranges::stable_partition(ports, &MeetingPort::is_certain);
  return ports;
}

}  // namespace moshpit
