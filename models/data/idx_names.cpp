#include "models/data/idx_names.hpp"

#include <algorithm>
#include <array>
#include <fmt/format.h>
#include <map>
#include <optional>
#include <string_view>
#include <system_error>

#include "base/typed_text.hpp"
#include "models/data/folder.hpp"

namespace moshpit {
namespace {

namespace fs = std::filesystem;

// In the order of IdxPaths.
constexpr std::array<std::string_view, 4> usual_names{
    "train-images-idx3-ubyte", "train-labels-idx1-ubyte", "t10k-images-idx3-ubyte",
    "t10k-labels-idx1-ubyte"};

struct IdxName {
  std::string set;
  std::size_t role = 0;  // an index into usual_names
};

std::optional<IdxName> idx_name_of(const fs::path& path) {
  std::string name = lower_case(path.filename().string());
  std::ranges::replace(name, '.', '-');
  std::ranges::replace(name, '_', '-');
  const auto drop = [&name](std::string_view ending) {
    const bool has_it = name.ends_with(ending);
    if (has_it) name.resize(name.size() - ending.size());
    return has_it;
  };
  for (const std::string_view ending :
       {"-gz", "-ubyte", "-int", "-idx3", "-idx2", "-idx1", "-idx"}) {
    drop(ending);
  }
  const bool is_labels = drop("-labels");
  if (!is_labels && !drop("-images")) return std::nullopt;
  const bool is_test = drop("t10k") || drop("test");
  if (!is_test && !drop("train")) return std::nullopt;
  drop("-");
  return IdxName{name, (is_test ? 2U : 0U) + (is_labels ? 1U : 0U)};
}

// Some archivers unpack each file into a folder of its own name. Empty if there is no such file.
fs::path idx_file_at(const fs::path& entry) {
  if (is_plain_file(entry)) return entry;
  std::error_code unlisted;
  for (const fs::path& inner : entries_of(entry, unlisted)) {
    if (idx_name_of(inner) && is_plain_file(inner)) return inner;
  }
  return {};
}

using IdxSets = std::map<std::string, std::array<fs::path, 4>>;

IdxSets idx_sets_in(const fs::path& folder) {
  // The usual names win over other spellings, and are found in a folder that cannot be listed.
  std::vector<fs::path> entries;
  for (const std::string_view name : usual_names) {
    for (const char* ending : {"", ".gz"}) {
      const fs::path file = folder / (std::string(name) + ending);
      if (is_plain_file(file)) entries.push_back(file);
    }
  }
  std::error_code unlisted;
  for (const fs::path& entry : entries_of(folder, unlisted)) entries.push_back(entry);
  IdxSets sets;
  for (const fs::path& entry : entries) {
    const auto name = idx_name_of(entry);
    const fs::path file = name ? idx_file_at(entry) : fs::path();
    if (file.empty()) continue;
    fs::path& known = sets[name->set].at(name->role);
    if (known.empty()) known = file;
  }
  return sets;
}

Error several_sets(const fs::path& folder, const IdxSets& sets) {
  std::vector<std::string> names;
  for (const auto& set : sets) names.push_back(set.first);
  return Error(ErrorCode::invalid_argument,
               fmt::format("{} contains several datasets ({}); choose one by giving one of its "
                           "files, such as {}",
                           folder.string(), fmt::join(names, ", "),
                           std::ranges::max(sets.begin()->second).string()));
}

Error missing_file(const fs::path& folder, const std::string& set, std::size_t role) {
  std::string name(usual_names.at(role));
  if (!set.empty()) name = set + "-" + (role < 2 ? name : "test" + name.substr(4));
  return Error(ErrorCode::io,
               fmt::format("{} contains neither {} nor {}.gz; give a folder with the dataset's "
                           "four IDX files, with CIFAR-10's or CIFAR-100's files, or with images "
                           "in train/CLASS/ and val/CLASS/",
                           folder.string(), name, name));
}

}  // namespace

bool has_idx_files(const fs::path& path) {
  return is_plain_file(path) ? idx_name_of(path).has_value() : !idx_sets_in(path).empty();
}

Result<IdxPaths> find_idx_files(const fs::path& path) {
  const auto chosen = is_plain_file(path) ? idx_name_of(path) : std::nullopt;
  const fs::path folder = !chosen ? path : path.has_parent_path() ? path.parent_path() : ".";
  IdxSets sets = idx_sets_in(folder);
  std::string set = chosen ? chosen->set : "";
  if (!chosen && !sets.empty() && !sets.contains("")) {
    if (sets.size() > 1) return several_sets(folder, sets);
    set = sets.begin()->first;
  }
  auto& files = sets[set];
  if (chosen) files.at(chosen->role) = path;
  for (std::size_t role = 0; role < files.size(); ++role) {
    if (files.at(role).empty()) return missing_file(folder, set, role);
  }
  return IdxPaths{set, files[0], files[1], files[2], files[3]};
}

}  // namespace moshpit
