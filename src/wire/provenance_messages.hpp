// A Provenance as the note that a member gives its group (Group::notes).
#pragma once

#include <optional>

#include "base/bytes.hpp"
#include "base/provenance.hpp"

namespace moshpit {

// At most member_note_limit bytes: longer optimizer settings are cut off.
Bytes encode(const Provenance& provenance);

// Nothing if a number is not finite, or negative where it cannot be. Characters of the optimizer
// settings that are not printable become '?'.
std::optional<Provenance> decode_provenance(ByteView bytes);

}  // namespace moshpit
