// A ruling on the wire. The leader sends it to every member in every step, so a member takes only
// about nine bytes of it, and not the 400 of its note.
// Norm limits are rounded up by at most a fifth, and include MemberVerdict::update_share.
#pragma once

#include <cstdint>
#include <optional>

#include "base/bytes.hpp"
#include "base/ruling.hpp"

namespace moshpit {

Bytes encode(const Ruling& ruling, std::uint64_t step);
// Without the weights and norm limits, which only those need that sum contributions.
Bytes encode_for_listeners(const Ruling& ruling, std::uint64_t step);
std::optional<Ruling> decode_ruling(ByteView bytes, std::uint64_t step);

}  // namespace moshpit
