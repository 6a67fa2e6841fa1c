// Finds the four IDX files of a data set under the names that publishers give them:
// train-images-idx3-ubyte.gz, train-images.idx3-ubyte, emnist-digits-test-labels-idx1-ubyte.
#pragma once

#include <filesystem>
#include <string>

#include "moshpit/result.hpp"

namespace moshpit {

struct IdxPaths {
  std::string set;  // what the names begin with, such as "emnist-digits"; often empty
  std::filesystem::path train_images;
  std::filesystem::path train_labels;
  std::filesystem::path test_images;
  std::filesystem::path test_labels;
};

// Whether the path is a file with such a name, or a folder that has one.
bool has_idx_files(const std::filesystem::path& path);

// `path` is the folder, or one of the four files if the folder has several sets. Errors: io if a
// file is missing, invalid_argument if the set is ambiguous.
Result<IdxPaths> find_idx_files(const std::filesystem::path& path);

}  // namespace moshpit
