#include "net/punch_rules.hpp"

#include <array>

#include "net/listen_address.hpp"

namespace moshpit {

std::optional<std::uint32_t> PunchBudget::take(const PeerId& peer, Time now) {
  std::erase_if(used_, [now](const auto& one) { return now - one.second.since >= renewed_after; });
  Used& used = used_.try_emplace(peer, Used{now}).first->second;
  return used.attempts < attempts ? std::optional(used.attempts++) : std::nullopt;
}

Punch plan_punch(const PeerId& peer, const PunchOffer& theirs, const Sighting& seen, bool opens) {
  // A container or a provider adds further NATs.
  constexpr std::array<int, PunchBudget::attempts> hops{2, 3, 2, 5};
  Punch punch{peer, seen.address, Path::punched, opens ? hops.at(theirs.attempt % hops.size()) : 0};
  // Neighbours behind a provider's NAT share no LAN, so every other attempt goes to the outside.
  if (!seen.is_neighbour || theirs.attempt % 2 == 1) return punch;
  punch.path = Path::lan;
  const std::string& host = theirs.local.host;
  const bool is_link_local = host.starts_with("169.254.");  // a cloud's own services
  const bool is_ipv4 = host.find(':') == std::string::npos;
  if (is_ipv4 && reach_of(host) == Reach::network && !is_link_local) punch.target = theirs.local;
  return punch;
}

}  // namespace moshpit
