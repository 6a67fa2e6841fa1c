// The files that a command leaves where its caller said.
#pragma once

#include <span>
#include <string>
#include <string_view>

namespace moshpit {

// Before hours of work and not after them. Leaves nothing behind.
bool can_write_file(const std::string& file);

// All or nothing, where its folder takes a second file for a moment: what was there stays if this
// fails. If the file cannot be replaced and its disk is full, all of it lies in FILE.part. A link
// goes on to lead where it did, and a device or a pipe gets the bytes.
bool write_file(const std::string& file, std::string_view bytes);
// The same for contents that are not contiguous in memory.
bool write_file(const std::string& file, std::span<const std::string_view> pieces);

}  // namespace moshpit
