// PeerHealth, as a part of a member's progress record.
#pragma once

#include <optional>

#include "base/bytes.hpp"
#include "moshpit/health.hpp"

namespace moshpit {

// Both directions cut texts and lists to their limits, and make texts plain (base/plain_text.hpp).
// So a record always fits into the directory, and what others sent is safe to print.
Bytes encode(const PeerHealth& health);
std::optional<PeerHealth> decode_health(ByteView bytes);

}  // namespace moshpit
