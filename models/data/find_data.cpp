#include "models/data/find_data.hpp"

#include <algorithm>
#include <deque>
#include <fmt/format.h>
#include <optional>
#include <set>
#include <string>
#include <system_error>
#include <utility>

#include "base/typed_text.hpp"
#include "models/data/cifar.hpp"
#include "models/data/folder.hpp"
#include "models/data/idx_names.hpp"
#include "models/data/picture_listing.hpp"

namespace moshpit {
namespace {

namespace fs = std::filesystem;

// ImageNet's imagenet/ILSVRC/Data/CLS-LOC is the deepest that publishers use.
constexpr int deepest_enclosure = 4;

std::optional<DataFormat> format_of(const fs::path& path) {
  if (is_folder(path / "train")) return DataFormat::image_folders;
  // Of several datasets in one folder, stored checkpoints were trained on the first in this order.
  if (is_plain_file(path / "data_batch_1.bin")) return DataFormat::cifar;
  if (has_idx_files(path)) return DataFormat::idx;
  if (has_cifar_files(path)) return DataFormat::cifar;
  // A folder training/ beside such files is more likely to hold logs.
  if (has_training_folder(path)) return DataFormat::image_folders;
  return std::nullopt;
}

bool is_archive(const fs::path& path) {
  const std::string name = lower_case(path.filename().string());
  return name.ends_with(".zip") || name.ends_with(".tar") || name.ends_with(".tar.gz") ||
         name.ends_with(".tgz");
}

struct DatasetSearch {
  std::vector<FoundDataset> found;
  fs::path archive;
};

DatasetSearch search_below(const fs::path& path) {
  DatasetSearch search{{}, is_archive(path) && !is_folder(path) ? path : fs::path()};
  std::set<fs::path> visited;  // links may lead to one folder twice
  for (std::deque<std::pair<fs::path, int>> queue{{path, 0}}; !queue.empty(); queue.pop_front()) {
    const auto& [folder, depth] = queue.front();
    std::error_code unknown;
    if (!visited.insert(fs::canonical(folder, unknown)).second) continue;
    if (const auto format = format_of(folder)) {
      search.found.push_back({folder, *format});
      continue;
    }
    for (const fs::path& entry : entries_of(folder, unknown)) {
      if (is_folder(entry)) {
        if (depth < deepest_enclosure) queue.emplace_back(entry, depth + 1);
      } else if (search.archive.empty() && is_archive(entry)) {
        search.archive = entry;
      }
    }
  }
  return search;
}

bool is_text_file(const fs::path& path) {
  const std::string name = lower_case(path.filename().string());
  return (name.ends_with(".txt") || name.ends_with(".txt.gz")) && is_plain_file(path);
}

}  // namespace

Result<FoundDataset> find_dataset(const fs::path& path) {
  const DatasetSearch search = search_below(path);
  if (search.found.size() == 1) return search.found.front();
  if (!search.found.empty()) {
    return Error(ErrorCode::invalid_argument,
                 fmt::format("{} contains {} datasets, such as {} and {}; give the folder of one",
                             path.string(), search.found.size(), search.found[0].path.string(),
                             search.found[1].path.string()));
  }
  if (!search.archive.empty()) {
    return Error(ErrorCode::io, fmt::format("{} is an archive; unpack it, and give the folder",
                                            search.archive.string()));
  }
  return Error(ErrorCode::io,
               fmt::format("{} contains no dataset; give a folder with four IDX files "
                           "(train-images-idx3-ubyte, ...), with CIFAR-10's or CIFAR-100's files, "
                           "or with images in train/CLASS/ and val/CLASS/",
                           path.string()));
}

bool is_dataset_file(const fs::path& file) { return has_idx_files(file) || is_archive(file); }

Result<TextFileList> find_text_files(const fs::path& path) {
  if (is_plain_file(path)) return TextFileList{{path}, {}};
  std::error_code failure;
  const std::vector<fs::path> entries = entries_of(path, failure);
  const bool has_own = std::ranges::any_of(entries, is_text_file);
  TextFileList list;
  std::error_code ignored;  // a subfolder that is not read need not be readable
  for (const fs::path& file : files_below(path, is_text_file, has_own ? ignored : failure)) {
    const bool is_read =
        is_text_file(file) && (!has_own || std::ranges::binary_search(entries, file));
    (is_read ? list.files : list.skipped).push_back(file);
  }
  if (failure) {
    return Error(ErrorCode::io,
                 fmt::format("{} cannot be read ({}); give a text file or a folder of text files",
                             path.string(), failure.message()));
  }
  if (!list.files.empty()) return list;
  return Error(
      ErrorCode::io,
      fmt::format(
          "{} contains no *.txt or *.txt.gz files; give a text file or a folder of text files",
          path.string()));
}

}  // namespace moshpit
