#include "models/data/folder.hpp"

#include <algorithm>

namespace moshpit {

namespace fs = std::filesystem;

std::vector<fs::path> entries_of(const fs::path& folder, std::error_code& failure) {
  std::vector<fs::path> paths;
  fs::directory_iterator entries(folder, failure);
  for (; !failure && entries != fs::directory_iterator(); entries.increment(failure)) {
    const fs::path& path = entries->path();
    const char first = path.filename().native().front();
    if (first != '.' && first != '@') paths.push_back(path);
  }
  std::sort(paths.begin(), paths.end());
  return paths;
}

std::string in_small_letters(std::string name) {
  for (char& letter : name) {
    if (letter >= 'A' && letter <= 'Z') letter = static_cast<char>(letter - 'A' + 'a');
  }
  return name;
}

}  // namespace moshpit
