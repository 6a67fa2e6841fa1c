#include "models/data/left_out.hpp"

#include <algorithm>
#include <fmt/format.h>
#include <string_view>

#include "models/data/cifar.hpp"
#include "models/data/find_data.hpp"
#include "models/data/idx.hpp"
#include "models/data/picture_listing.hpp"

namespace moshpit {
namespace {

namespace fs = std::filesystem;
using Warnings = std::vector<std::string>;

void warn_of_skipped(const std::vector<fs::path>& files, std::string_view rule,
                     Warnings& warnings) {
  if (files.empty()) return;
  const bool is_one = files.size() == 1;
  warnings.push_back(fmt::format("Skipped {} {} {}. {}", files.size(),
                                 is_one ? "file:" : "files, such as", files[0].string(), rule));
}

void warn_of_empty(const std::vector<std::string>& names, const std::vector<Label>& labels,
                   Warnings& warnings) {
  std::vector<bool> is_empty(names.size(), true);
  for (const Label label : labels) is_empty[label] = false;
  const auto count = std::count(is_empty.begin(), is_empty.end(), true);
  if (count == 0) return;
  const auto first = std::find(is_empty.begin(), is_empty.end(), true) - is_empty.begin();
  warnings.push_back(fmt::format("{} of {} classes {} no training images on this machine{} '{}'.",
                                 count, names.size(), count == 1 ? "has" : "have",
                                 count == 1 ? ":" : ", such as",
                                 names[static_cast<std::size_t>(first)]));
}

Warnings picture_warnings(const fs::path& folder) {
  const auto listing = list_pictures(folder);
  if (!listing) return {};
  Warnings warnings;
  warn_of_skipped(listing->skipped, "Only JPEG and PNG files in class folders are read.", warnings);
  warn_of_empty(listing->class_names, listing->train.labels, warnings);
  if (listing->class_names.size() == 1) {
    warnings.push_back(
        fmt::format("All images have the one class '{}'. Put each class's folder directly into {}.",
                    listing->class_names[0], listing->train.folder.string()));
  }
  return warnings;
}

Warnings idx_warnings(const fs::path& path) {
  const auto labels = read_idx_training_labels(path);
  if (!labels) return {};
  std::vector<std::string> names(idx_classes_for(*labels));
  for (std::size_t label = 0; label < names.size(); ++label) names[label] = std::to_string(label);
  Warnings warnings;
  warn_of_empty(names, *labels, warnings);
  return warnings;
}

Warnings cifar_warnings(const fs::path& folder) {
  const std::vector<fs::path> missing = missing_cifar_batches(folder);
  if (missing.empty()) return {};
  return {fmt::format("{} lacks {} of CIFAR-10's 5 training files, such as {}.", folder.string(),
                      missing.size(), missing[0].filename().string())};
}

}  // namespace

std::vector<std::string> dataset_warnings(const fs::path& path) {
  const auto found = find_dataset(path);
  if (!found) return {};
  if (found->format == DataFormat::image_folders) return picture_warnings(found->path);
  if (found->format == DataFormat::cifar) return cifar_warnings(found->path);
  return idx_warnings(found->path);
}

std::vector<std::string> text_warnings(const fs::path& path) {
  const auto list = find_text_files(path);
  if (!list) return {};
  Warnings warnings;
  warn_of_skipped(list->skipped,
                  "Only *.txt and *.txt.gz files are read, and subfolders only if the folder "
                  "itself has none.",
                  warnings);
  return warnings;
}

}  // namespace moshpit
