// What makes an invite a pre-made one (moshpit/meeting.hpp). Any thread.
#pragma once

#include <string>
#include <vector>

#include "base/bytes.hpp"
#include "base/hash.hpp"
#include "moshpit/ids.hpp"
#include "moshpit/result.hpp"

namespace moshpit {

// It cannot depend on the plan, which does not exist yet.
inline RunId premade_run_id(ByteView secret) {
  return RunId{Hasher().add(as_bytes("pre-made invite")).add(secret).digest()};
}

// ErrorCode::invalid_argument unless there are one to five, and others could dial each of them.
Result<void> check_meeting_points(const std::vector<std::string>& meeting_points);

}  // namespace moshpit
