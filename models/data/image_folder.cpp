#include "models/data/image_folder.hpp"

#include <algorithm>
#include <fmt/format.h>
#include <limits>
#include <optional>
#include <string>
#include <string_view>
#include <system_error>
#include <utility>
#include <vector>

#include "base/bytes.hpp"
#include "base/hash.hpp"
#include "models/data/folder.hpp"
#include "models/data/picture_files.hpp"

namespace moshpit {
namespace {

namespace fs = std::filesystem;

// What a machine of 16 GB can hold beside the training.
constexpr std::uint64_t size_limit = std::uint64_t{8} << 30;
constexpr std::size_t read_at_once = 256;
constexpr std::size_t most_classes = std::size_t{std::numeric_limits<Label>::max()} + 1;

// What is in a folder and satisfies `wanted`, in the order of names.
template <class Wanted>
Result<std::vector<fs::path>> find(const fs::path& folder, Wanted wanted) {
  std::error_code failure;
  std::vector<fs::path> paths = entries_of(folder, failure);
  if (failure) {
    return Error(
        ErrorCode::io,
        fmt::format(
            "{} cannot be read ({}); give a folder with images in train/CLASS/ and val/CLASS/",
            folder.string(), failure.message()));
  }
  std::erase_if(paths, [wanted](const fs::path& path) { return !wanted(path); });
  return paths;
}

bool is_folder(const fs::path& path) {
  std::error_code ignored;  // what cannot be looked at is no folder
  return fs::is_directory(path, ignored);
}

bool is_picture(const fs::path& path) {
  const std::string ending = in_small_letters(path.extension().string());
  return ending == ".jpg" || ending == ".jpeg" || ending == ".png";
}

Result<std::vector<std::string>> class_names(const fs::path& folder) {
  const auto folders = find(folder, is_folder);
  if (!folders) return folders.error();
  std::vector<std::string> names;
  for (const fs::path& path : *folders) names.push_back(path.filename().string());
  if (names.empty() || names.size() > most_classes) {
    return Error(ErrorCode::bad_data,
                 fmt::format("{} has {} class folders; it must have between 1 and {}",
                             folder.string(), names.size(), most_classes));
  }
  return names;
}

Result<Examples> find_pictures(const fs::path& folder, const std::vector<std::string>& names,
                               const ImageShape& shape) {
  const auto classes = find(folder, is_folder);
  if (!classes) return classes.error();
  Examples examples{.shape = shape, .images = {}, .labels = {}, .photographs = true};
  for (const fs::path& path : *classes) {
    const std::string name = path.filename().string();
    const auto known = std::lower_bound(names.begin(), names.end(), name);
    if (known == names.end() || *known != name) {
      return Error(
          ErrorCode::bad_data,
          fmt::format("{} is a class that has no training images; add it to train/ or remove it",
                      path.string()));
    }
    const auto pictures = find(path, is_picture);
    if (!pictures) return pictures.error();
    const auto label = static_cast<Label>(known - names.begin());
    for (const fs::path& picture : *pictures) {
      examples.files.push_back(picture.string());
      examples.labels.push_back(label);
    }
  }
  if (examples.files.empty()) {
    return Error(
        ErrorCode::bad_data,
        fmt::format("{} has no images in its class folders; put *.jpg or *.png files there",
                    folder.string()));
  }
  return examples;
}

std::optional<Error> hold_pictures(Examples& examples, const fs::path& folder) {
  const std::size_t pixels = examples.pixels();
  if (examples.size() > size_limit / pixels) {
    return Error(
        ErrorCode::bad_data,
        fmt::format("{} has {} images of {} bytes each, more than 8 GiB in memory; use fewer "
                    "images, or a model that loads them during training, such as resnet18",
                    folder.string(), examples.size(), pixels));
  }
  examples.images.reserve(examples.size() * pixels);
  const std::vector<std::string> paths = std::exchange(examples.files, {});
  for (std::size_t first = 0; first < paths.size(); first += read_at_once) {
    std::vector<PictureFile> files;
    for (std::size_t i = first; i < std::min(first + read_at_once, paths.size()); ++i) {
      files.push_back({paths[i], {}});
    }
    for (const auto& picture : read_pictures(files, examples.shape)) {
      if (!picture) return picture.error();
      examples.images.insert(examples.images.end(), picture->begin(), picture->end());
    }
  }
  return std::nullopt;
}

// "cat/1.jpg", wherever that is.
std::string_view class_and_name(std::string_view file) {
  return file.substr(file.rfind('/', file.rfind('/') - 1) + 1);
}

}  // namespace

void keep_part(Examples& examples, std::size_t peer, std::size_t peers) {
  std::vector<std::string> files;
  std::vector<Label> labels;
  for (std::size_t i = 0; i < examples.size(); ++i) {
    const Digest digest = sha256(as_bytes(class_and_name(examples.files[i])));
    if (read_little_endian<std::uint64_t>(digest) % peers != peer) continue;
    files.push_back(std::move(examples.files[i]));
    labels.push_back(examples.labels[i]);
  }
  if (files.empty()) return;
  examples.files = std::move(files);
  examples.labels = std::move(labels);
}

Result<Dataset> read_image_folder(const fs::path& folder, const ImageShape& shape,
                                  Pictures pictures) {
  const auto names = class_names(folder / "train");
  if (!names) return names.error();
  auto train = find_pictures(folder / "train", *names, shape);
  if (!train) return train.error();
  auto test = find_pictures(folder / "val", *names, shape);
  if (!test) return test.error();
  if (pictures == Pictures::held) {
    if (auto problem = hold_pictures(*train, folder / "train")) return *std::move(problem);
    if (auto problem = hold_pictures(*test, folder / "val")) return *std::move(problem);
  }
  return Dataset{names->size(), std::move(*train), std::move(*test), false, *names};
}

}  // namespace moshpit
