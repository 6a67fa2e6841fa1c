// What reading a data set leaves out or finds empty, as warnings with counts. Both functions only
// list files and read labels. They say nothing about data that cannot be read at all.
#pragma once

#include <filesystem>
#include <string>
#include <vector>

namespace moshpit {

// For the path that read_dataset() is given.
std::vector<std::string> dataset_warnings(const std::filesystem::path& path);

// For the path that read_text() is given.
std::vector<std::string> text_warnings(const std::filesystem::path& path);

}  // namespace moshpit
