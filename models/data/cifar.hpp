// Reads CIFAR-10 and CIFAR-100 (Krizhevsky 2009), in the binary version or the Python version.
// An image is three planes of 32 x 32 bytes, which follow its label in the binary version.
// Files are foreign: every fault is one sentence.
#pragma once

#include <filesystem>
#include <vector>

#include "models/data/dataset.hpp"
#include "moshpit/result.hpp"

namespace moshpit {

bool has_cifar_files(const std::filesystem::path& folder);

// Every training file that is there, in the order of their names, and the test file.
// Errors: io if there is none or one cannot be read, bad_data if its bytes make no sense.
Result<Dataset> read_cifar(const std::filesystem::path& folder);

std::vector<std::filesystem::path> missing_cifar_batches(const std::filesystem::path& folder);

}  // namespace moshpit
