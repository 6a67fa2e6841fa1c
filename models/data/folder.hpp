// What people keep in a folder. Systems and programs put files of their own beside it, which look
// the same but for their names: ._1.jpg of macOS, .ipynb_checkpoints of Jupyter, @eaDir of a NAS.
#pragma once

#include <filesystem>
#include <string>
#include <system_error>
#include <vector>

namespace moshpit {

// In the order of names, without those that begin with . or @, and without __MACOSX.
std::vector<std::filesystem::path> entries_of(const std::filesystem::path& folder,
                                              std::error_code& failure);

// The files at any depth, in the same order. Each folder is entered once, whatever links lead to
// it. Names that satisfy `is_file` are not examined, which is slow on a network file system.
std::vector<std::filesystem::path> files_below(const std::filesystem::path& folder,
                                               bool (*is_file)(const std::filesystem::path&),
                                               std::error_code& failure);

// Both follow links, and are false for a path that cannot be examined.
bool is_folder(const std::filesystem::path& path);
bool is_plain_file(const std::filesystem::path& path);

}  // namespace moshpit
