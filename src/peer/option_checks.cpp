#include "peer/option_checks.hpp"

#include <string>

#include "base/plain_text.hpp"
#include "base/typed_address.hpp"
#include "base/typed_text.hpp"
#include "net/listen_address.hpp"
#include "owner/personal_invite.hpp"
#include "peer/listening.hpp"

namespace moshpit {
namespace {

// Of wildcards only: [::] hears all that 0.0.0.0 does, and before a single address there may be a
// proxy that speaks IPv6.
bool misses_ipv6(const Address& listen, const Address& advertised) {
  const auto is_ipv6 = [](const Address& address) { return address.text().starts_with('['); };
  return is_wildcard(listen.host) && !is_ipv6(listen) && is_ipv6(advertised);
}

}  // namespace

Result<std::optional<Address>> listening_address(const PeerOptions& options) {
  if (options.outbound_only) return std::optional<Address>();
  const auto address = typed_address(where_to_listen(options, nullptr));
  if (!address) return address.error();
  return std::optional<Address>(address->completed("", 0));
}

Result<std::optional<Address>> advertised_address(const PeerOptions& options,
                                                  const std::optional<Address>& listen) {
  if (options.advertise.empty()) return std::optional<Address>();
  if (options.outbound_only) {
    return Error(ErrorCode::invalid_argument,
                 "An outbound-only peer has no address to advertise: use either --outbound-only or "
                 "--advertise.");
  }
  const auto typed = typed_address(options.advertise);
  if (!typed) return typed.error();
  if (typed->host.empty() || (!typed->port && listen->port == 0)) {
    return Error(ErrorCode::invalid_argument, "The advertised address '" + options.advertise +
                                                  "' has no " +
                                                  (typed->host.empty() ? "host" : "port") +
                                                  ": write HOST:PORT, such as 192.0.2.7:4000.");
  }
  const Address address = typed->completed("", listen->port);
  if (address.port == 0 || is_wildcard(address.host)) {
    return Error(ErrorCode::invalid_argument, "Other peers cannot connect to " + address.text() +
                                                  ": advertise this peer's public host and port.");
  }
  if (misses_ipv6(*listen, address)) {
    return Error(ErrorCode::invalid_argument,
                 "Other peers could not reach this peer at " + address.text() + ", as " +
                     listen->text() + " accepts IPv4 only: listen on " +
                     Address{"::", listen->port}.text() + ", which accepts both IPv6 and IPv4.");
  }
  return std::optional<Address>(address);
}

std::optional<Error> fit_to_invite(PeerOptions& options, const Invite& invite) {
  if (is_for_helper(invite)) return check_full_access(invite).error();
  if (!invite.watch_only) return std::nullopt;
  if (!options.observer) return check_full_access(invite).error();
  options.outbound_only = true;
  options.advertise.clear();
  return std::nullopt;
}

std::optional<Error> check_name(const std::string& name, const std::string& of) {
  if (plain_text(name, peer_name_limit) == name) return std::nullopt;
  return Error(ErrorCode::invalid_argument,
               "The " + of + " name '" + printable(name) + "' cannot be shown: use at most " +
                   std::to_string(peer_name_limit) +
                   " bytes of UTF-8, without control characters such as line breaks.");
}

std::optional<Error> check_place(const RunPlan& plan, const PeerOptions& options) {
  if (!options.place || *options.place < plan.grid.places()) return std::nullopt;
  return Error(ErrorCode::invalid_argument, "Place " + std::to_string(*options.place) +
                                                " is not on the grid " + plan.grid.text() +
                                                ": choose one from 0 to " +
                                                std::to_string(plan.grid.places() - 1) + ".");
}

std::optional<Error> check_entrance(const PeerOptions& options) {
  if (!options.outbound_only || !options.advertise.empty()) return std::nullopt;
  return Error(ErrorCode::invalid_argument,
               "The first peer of a run cannot be outbound-only, because no other peer could join "
               "it: start the run on a reachable machine, and join it from this one.");
}

}  // namespace moshpit
