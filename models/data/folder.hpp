// What people keep in a folder. Systems and programs put files of their own beside it, which look
// the same but for their names: ._1.jpg of macOS, .ipynb_checkpoints of Jupyter, @eaDir of a NAS.
#pragma once

#include <filesystem>
#include <string>
#include <system_error>
#include <vector>

namespace moshpit {

// In the order of names, without those that begin with . or @.
std::vector<std::filesystem::path> entries_of(const std::filesystem::path& folder,
                                              std::error_code& failure);

// "BOOK.TXT" as "book.txt": cameras and old systems write the endings of names so.
std::string in_small_letters(std::string name);

}  // namespace moshpit
