#include "wire/punch_messages.hpp"

#include "net.pb.h"
#include "wire/common.hpp"

namespace moshpit {

Bytes encode(const PunchOffer& offer) {
  wire::PunchOffer message;
  message.set_helper(to_wire(offer.helper));
  message.set_ticket(offer.ticket);
  message.set_local(offer.local.text());
  message.set_attempt(offer.attempt);
  return serialise(message);
}

Bytes encode(const SightingQuestion& question) {
  wire::SightingQuestion message;
  message.set_peer(to_wire(question.peer));
  message.set_ticket(question.ticket);
  return serialise(message);
}

Bytes encode(const Sighting& sighting) {
  wire::Sighting message;
  message.set_address(sighting.address.text());
  message.set_is_neighbour(sighting.is_neighbour);
  return serialise(message);
}

std::optional<PunchOffer> decode_punch_offer(ByteView bytes) {
  wire::PunchOffer message;
  if (!parse(message, bytes)) return std::nullopt;
  const auto helper = id_from_wire<PeerId>(message.helper());
  const auto local = Address::parse(message.local());
  if (!helper || !local) return std::nullopt;
  return PunchOffer{*helper, message.ticket(), *local, message.attempt()};
}

std::optional<SightingQuestion> decode_sighting_question(ByteView bytes) {
  wire::SightingQuestion message;
  if (!parse(message, bytes)) return std::nullopt;
  const auto peer = id_from_wire<PeerId>(message.peer());
  if (!peer) return std::nullopt;
  return SightingQuestion{*peer, message.ticket()};
}

std::optional<Sighting> decode_sighting(ByteView bytes) {
  wire::Sighting message;
  if (!parse(message, bytes)) return std::nullopt;
  const auto address = Address::parse(message.address());
  if (!address) return std::nullopt;
  return Sighting{*address, message.is_neighbour()};
}

}  // namespace moshpit
