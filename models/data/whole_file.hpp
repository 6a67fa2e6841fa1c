// What a file holds, whole. A folder opens as a file does and fails when it is read, and so may a
// disk: std::istreambuf_iterator throws then.
#pragma once

#include <filesystem>
#include <optional>
#include <string>

namespace moshpit {

// Nothing if it cannot be read to its end.
std::optional<std::string> whole_file(const std::filesystem::path& path);

}  // namespace moshpit
