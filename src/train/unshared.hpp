// Copy on write, for vectors that late peers may be downloading. Pure.
#pragma once

#include <span>
#include <utility>

#include "base/shared_draft.hpp"
#include "moshpit/values.hpp"

namespace moshpit {

// Replaces the values by a copy if anybody else holds them. Write to the span before sharing them.
inline std::span<float> unshared(Values& values) {
  const SharedDraft draft(std::move(values));
  values = draft.values();
  return draft.part(0, draft.size());
}

}  // namespace moshpit
