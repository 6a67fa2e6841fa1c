#include "models/data/folder.hpp"

#include <algorithm>
#include <set>
#include <utility>

namespace moshpit {

namespace fs = std::filesystem;

std::vector<fs::path> entries_of(const fs::path& folder, std::error_code& failure) {
  std::vector<fs::path> paths;
  fs::directory_iterator entries(folder, failure);
  for (; !failure && entries != fs::directory_iterator(); entries.increment(failure)) {
    const fs::path& path = entries->path();
    const char first = path.filename().native().front();
    if (first != '.' && first != '@' && path.filename() != "__MACOSX") paths.push_back(path);
  }
  std::sort(paths.begin(), paths.end());
  return paths;
}

std::vector<fs::path> files_below(const fs::path& folder, bool (*is_file)(const fs::path&),
                                  std::error_code& failure) {
  std::vector<fs::path> files;
  std::set<fs::path> visited;
  std::error_code unknown;
  for (fs::path above = fs::canonical(folder, unknown); above.has_relative_path();) {
    above = above.parent_path();
    visited.insert(above);  // a link to it would bring in the folder's siblings
  }
  std::vector<fs::path> pending{folder};  // the last one is next
  while (!pending.empty()) {
    fs::path path = std::move(pending.back());
    pending.pop_back();
    std::error_code problem;
    if (path != folder && (is_file(path) || !is_folder(path))) {
      files.push_back(std::move(path));
    } else if (visited.insert(fs::canonical(path, problem)).second) {
      const std::vector<fs::path> entries = entries_of(path, problem);
      pending.insert(pending.end(), entries.rbegin(), entries.rend());
    }
    if (problem) failure = problem;
  }
  return files;
}

bool is_folder(const fs::path& path) {
  std::error_code ignored;
  return fs::is_directory(path, ignored);
}

bool is_plain_file(const fs::path& path) {
  std::error_code ignored;
  return fs::is_regular_file(path, ignored);
}

}  // namespace moshpit
