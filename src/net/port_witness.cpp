#include "net/port_witness.hpp"

#include "net/listen_address.hpp"
#include "wire/punch_messages.hpp"

namespace moshpit {

Task<Bytes> PortWitness::answer(Contact from, Bytes question) {
  const auto asked = decode_sighting_question(question);
  if (!asked) co_return Bytes();
  // The end of that connection's handshake may still be on its way.
  const Duration pause = network_.patience(asked->peer);
  if (!network_.origin_of(asked->peer, asked->ticket)) co_await network_.loop().sleep_for(pause);
  auto origin = network_.origin_of(asked->peer, asked->ticket);
  if (!origin) co_return Bytes();
  // One from this helper's own network comes to an outsider from this helper's public address.
  const auto asker = network_.remote_of(from.id);
  if (asker && reach_of(origin->host) < reach_of(asker->host)) {
    const std::vector<Address> own = network_.listening();
    if (own.empty() || reach_of(own.front().host) < reach_of(asker->host)) co_return Bytes();
    origin->host = own.front().host;
  }
  co_return encode(Sighting{*origin, house_of(origin->host) == network_.source_of(from.id)});
}

}  // namespace moshpit
