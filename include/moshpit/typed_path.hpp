// A path that no shell has expanded, as in a config file or a Python argument. Any thread, while
// no other one changes the environment.
#pragma once

#include <string>

#include "moshpit/result.hpp"

namespace moshpit {

// Expands a leading ~ or ~USER, and the variables $NAME or ${NAME}. The path stays as it is
// if it exists as written and the expanded one does not, so that files stored there are not lost.
// ErrorCode::invalid_argument if the user or the variable is unknown, or if it is a URL.
Result<std::string> typed_path(const std::string& text);

}  // namespace moshpit
