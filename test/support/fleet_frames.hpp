// Reads auto mode's messages from the frames that a simulated network delivers.
#pragma once

#include <cstdint>
#include <optional>

#include "net/network.hpp"
#include "wire/envelope.hpp"
#include "wire/fleet_messages.hpp"

namespace moshpit {

template <class Message>
std::optional<Message> fleet_message_in(ByteView frame) {
  const auto envelope = open_envelope(frame);
  if (!envelope || envelope->protocol != static_cast<std::uint8_t>(Protocol::fleet))
    return std::nullopt;
  const auto message = decode_fleet_message(payload_of(frame));
  if (!message || !std::holds_alternative<Message>(*message)) return std::nullopt;
  return std::get<Message>(*message);
}

}  // namespace moshpit
