// Finds the data in the folder that a user names. Archives and torchvision put a data set into
// folders of their own, such as MNIST/raw/ or cifar-10-batches-py/.
#pragma once

#include <cstdint>
#include <filesystem>
#include <vector>

#include "moshpit/result.hpp"

namespace moshpit {

enum class DataFormat : std::uint8_t { image_folders, cifar, idx };

struct FoundDataset {
  std::filesystem::path path;
  DataFormat format = DataFormat::idx;
};

// The path itself if it has a data set, or else the only one below it. Errors: invalid_argument if
// there are several, io if there is none.
Result<FoundDataset> find_dataset(const std::filesystem::path& path);

// Whether find_dataset() can say something about this file: an IDX file, or an archive.
bool is_dataset_file(const std::filesystem::path& file);

struct TextFileList {
  std::vector<std::filesystem::path> files;
  std::vector<std::filesystem::path> skipped;
};

// A file itself, or the *.txt and *.txt.gz files of a folder, or if it has none those of its
// subfolders. Error: io if there is none.
Result<TextFileList> find_text_files(const std::filesystem::path& path);

}  // namespace moshpit
