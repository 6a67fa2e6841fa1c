#include "models/data/picture_listing.hpp"

#include <algorithm>
#include <fmt/format.h>
#include <initializer_list>
#include <limits>
#include <map>
#include <sstream>
#include <string_view>
#include <system_error>

#include "base/typed_text.hpp"
#include "models/data/folder.hpp"
#include "models/data/whole_file.hpp"

namespace moshpit {
namespace {

namespace fs = std::filesystem;

constexpr std::size_t most_classes = std::size_t{std::numeric_limits<Label>::max()} + 1;
constexpr std::string_view annotations_file = "val_annotations.txt";

Error unlisted(const fs::path& folder, const std::error_code& failure) {
  return Error(
      ErrorCode::io,
      fmt::format(
          "{} cannot be read ({}); give a folder with images in train/CLASS/ and val/CLASS/",
          folder.string(), failure.message()));
}

bool is_picture(const fs::path& path) {
  const std::string ending = lower_case(path.extension().string());
  return ending == ".jpg" || ending == ".jpeg" || ending == ".png";
}

// The subfolder with the first of these names that is there, or else with the first name.
fs::path split_folder(const fs::path& folder, std::initializer_list<std::string_view> names) {
  std::error_code unknown;
  const std::vector<fs::path> entries = entries_of(folder, unknown);
  for (const std::string_view name : names) {
    if (is_folder(folder / name)) return folder / name;
    for (const fs::path& entry : entries) {
      if (lower_case(entry.filename().string()) == name && is_folder(entry)) return entry;
    }
  }
  return folder / *names.begin();
}

fs::path training_folder(const fs::path& folder) {
  return split_folder(folder, {"train", "training"});
}

// Unpacking train.zip into train/ gives train/train/.
fs::path without_doubling(const fs::path& folder) {
  std::error_code unknown;
  std::vector<fs::path> inner = entries_of(folder, unknown);
  std::erase_if(inner, [](const fs::path& path) { return !is_folder(path); });
  return inner.size() == 1 && inner[0].filename() == folder.filename() ? inner[0] : folder;
}

Result<std::vector<std::string>> class_names_in(const fs::path& folder) {
  std::error_code failure;
  std::vector<std::string> names;
  for (const fs::path& path : entries_of(folder, failure)) {
    if (is_folder(path)) names.push_back(path.filename().string());
  }
  if (failure) return unlisted(folder, failure);
  if (names.empty() || names.size() > most_classes) {
    return Error(ErrorCode::bad_data,
                 fmt::format("{} has {} class folders; it must have between 1 and {}",
                             folder.string(), names.size(), most_classes));
  }
  return names;
}

// The class of each file name, from lines that begin with the two.
std::map<std::string, std::string> annotations_in(const fs::path& folder) {
  std::map<std::string, std::string> classes;
  std::istringstream lines(decoded_text(whole_file(folder / annotations_file).value_or("")));
  for (std::string line; std::getline(lines, line);) {
    std::istringstream words(line);
    std::string file;
    std::string name;
    if (words >> file >> name) classes[file] = name;
  }
  return classes;
}

// Adds the files at or below one entry of the list's folder.
Result<void> add_entry(const fs::path& entry, const std::map<std::string, std::string>& annotations,
                       PictureList& list, PictureListing& listing) {
  const std::vector<std::string>& names = listing.class_names;
  const bool is_class = is_folder(entry);
  std::error_code failure;
  for (const fs::path& file :
       is_class ? files_below(entry, is_picture, failure) : std::vector{entry}) {
    std::string name = is_class ? entry.filename().string() : "";
    const auto annotation = annotations.find(file.filename().string());
    if (annotation != annotations.end() && !std::ranges::binary_search(names, name)) {
      name = annotation->second;
    }
    if (name.empty() || !is_picture(file)) {
      if (file.filename() != annotations_file) listing.skipped.push_back(file);
      continue;
    }
    const auto known = std::ranges::lower_bound(names, name);
    if (known == names.end() || *known != name) {
      return Error(
          ErrorCode::bad_data,
          fmt::format("{} is a class that has no training images; add it to train/ or remove it",
                      (list.folder / name).string()));
    }
    list.files.push_back(file.string());
    list.labels.push_back(static_cast<Label>(known - names.begin()));
  }
  if (failure) return unlisted(entry, failure);
  return {};
}

Result<void> fill_list(PictureList& list, PictureListing& listing) {
  const auto annotations = annotations_in(list.folder);
  std::error_code failure;
  for (const fs::path& entry : entries_of(list.folder, failure)) {
    if (auto added = add_entry(entry, annotations, list, listing); !added) return added;
  }
  if (failure) return unlisted(list.folder, failure);
  if (!list.files.empty()) return {};
  return Error(ErrorCode::bad_data,
               fmt::format("{0} has no images in class folders ({1} files are of another format or "
                           "in no class); put *.jpg or *.png files into {0}/CLASS/",
                           list.folder.string(), listing.skipped.size()));
}

Result<PictureListing> list_splits(const fs::path& train, const fs::path& test) {
  const auto names = class_names_in(train);
  if (!names) return names.error();
  PictureListing listing{*names, {train}, {test}, {}};
  if (auto filled = fill_list(listing.train, listing); !filled) return filled.error();
  if (auto filled = fill_list(listing.test, listing); !filled) return filled.error();
  return listing;
}

}  // namespace

bool has_training_folder(const fs::path& folder) { return is_folder(training_folder(folder)); }

Result<PictureListing> list_pictures(const fs::path& folder) {
  const fs::path train = training_folder(folder);
  const fs::path test = split_folder(folder, {"val", "valid", "validation", "test", "testing"});
  auto unpacked = list_splits(without_doubling(train), without_doubling(test));
  if (unpacked) return unpacked;
  // The inner folder may be a class that has the name of its split.
  auto literal = list_splits(train, test);
  if (literal) return literal;
  return unpacked;
}

}  // namespace moshpit
