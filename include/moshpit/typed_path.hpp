// A path that no shell has expanded, as in a config file or a Python argument. Any thread, while
// no other one changes the environment.
#pragma once

#include <string>
#include <string_view>

#include "moshpit/result.hpp"

namespace moshpit {

// Expands a leading ~ or ~USER, and the variables $NAME or ${NAME}. The path stays as it is
// if it exists as written and the expanded one does not, so that files stored there are not lost.
// ErrorCode::invalid_argument if the user or the variable is unknown, or if it is a URL.
Result<std::string> typed_path(const std::string& text);
// The same for a place that may be a URL.
Result<std::string> typed_path_or_url(const std::string& text);

// Such as s3://bucket/job, or s3:/bucket/job, which a path object makes of it.
bool is_url(std::string_view path);
// The error for a URL where a path is needed.
Error url_is_no_path(const std::string& url);

}  // namespace moshpit
