// Whether others could look up what this machine is to be called.
#pragma once

#include <string>

namespace moshpit {

// Whether this machine can look up the host of HOST:PORT. Waits for the answer.
bool is_known_host(const std::string& address);

}  // namespace moshpit
