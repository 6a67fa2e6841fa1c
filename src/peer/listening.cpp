#include "peer/listening.hpp"

#include <algorithm>
#include <functional>

#include "base/address.hpp"
#include "base/typed_address.hpp"
#include "net/own_host.hpp"

namespace moshpit {
namespace {

bool means_ipv6(const std::string& host) {
  return !host.empty() && host != "localhost" && has_ipv6_address(host);
}

// Only then are there members that have no IPv4.
bool names_ipv6(const Invite& invite) {
  return std::ranges::any_of(invite.addresses, [](const std::string& text) {
    const auto address = Address::parse(text);
    return address && means_ipv6(address->host);
  });
}

// An address that cannot be read counts as having one, so that its error is not hidden.
bool names_a_port(const std::string& address) {
  const auto typed = typed_address(address);
  return typed ? typed->port.has_value() : !address.empty();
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
    const bool is_ipv6 = meets_ipv6 || means_ipv6(outside.host);
    const TypedAddress given = listen ? *listen : TypedAddress();
    return given.completed(is_ipv6 ? "::" : "0.0.0.0", outside.port.value_or(0)).text();
  }
  const bool others_dial = joins && !options.observer && reach_of(*joins) != Reach::machine;
  if (!others_dial) return "127.0.0.1:0";
  return meets_ipv6 ? "[::]:0" : "0.0.0.0:0";
}

std::vector<MeetingPort> meeting_ports(const PeerOptions& options, const Invite& invite) {
  if (invite.watch_only) return {};
  if (options.outbound_only || names_a_port(options.listen) || names_a_port(options.advertise)) {
    return {};
  }
  const bool names_a_host = !options.listen.empty() || !options.advertise.empty();
  const bool stays_here = !names_a_host && reach_of(invite) == Reach::machine;
  const std::string wildcard = names_ipv6(invite) ? "::" : "0.0.0.0";
  const std::string host =
      names_a_host ? typed_address(where_to_listen(options, &invite))->host : wildcard;
  std::vector<MeetingPort> ports;
  for (const std::string& text : invite.addresses) {
    const auto point = Address::parse(text);
    if (!point) continue;
    const Address listen{stays_here ? point->host : host, point->port};
    ports.push_back({listen.text(), is_own_host(point->host)});
  }
  std::stable_partition(ports.begin(), ports.end(), std::mem_fn(&MeetingPort::is_certain));
  return ports;
}

}  // namespace moshpit
