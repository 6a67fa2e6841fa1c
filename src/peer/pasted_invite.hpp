// Finds invites in what people paste: with quotes, line breaks or a command line around them.
// Any thread.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

namespace moshpit {

// A prefix such as "moshpit1:", and all the letters, digits, '-' and '_' after it. Only the
// checksum can tell a line break inside the invite from the space after it.
struct PastedInvite {
  std::string text;
  std::vector<std::size_t> ends;  // the lengths at which the invite may end, shortest first
};

std::vector<PastedInvite> invites_pasted_in(std::string_view text);

}  // namespace moshpit
