// Messages of hole punching (net/puncher.hpp). Foreign bytes: decoders never assert.
#pragma once

#include <cstdint>
#include <optional>

#include "base/address.hpp"
#include "base/bytes.hpp"

namespace moshpit {

// The question of Protocol::punch, and its answer.
struct PunchOffer {
  PeerId helper;             // that has seen the sender's port
  std::uint64_t ticket = 0;  // of the connection on which it saw it
  Address local;             // the port in the sender's own network
  std::uint32_t attempt = 0;
};

// The question of Protocol::sighting: from where does this connection of that member come?
struct SightingQuestion {
  PeerId peer;
  std::uint64_t ticket = 0;
};

struct Sighting {
  Address address;
  bool is_neighbour = false;  // the asker comes from the same public address
};

Bytes encode(const PunchOffer& offer);
Bytes encode(const SightingQuestion& question);
Bytes encode(const Sighting& sighting);

std::optional<PunchOffer> decode_punch_offer(ByteView bytes);
std::optional<SightingQuestion> decode_sighting_question(ByteView bytes);
std::optional<Sighting> decode_sighting(ByteView bytes);

}  // namespace moshpit
