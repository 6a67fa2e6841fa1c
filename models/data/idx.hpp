// Reads the IDX files of MNIST and of the data sets made in its image (Fashion-MNIST,
// Kuzushiji-MNIST, EMNIST, QMNIST). models/data/idx_names.hpp finds the four files; a file is
// taken for gzip by its bytes, not by its name. Files are foreign: what they claim is checked
// against their length before memory is asked for, and every fault is one sentence.
#pragma once

#include <filesystem>
#include <vector>

#include "models/data/dataset.hpp"
#include "moshpit/result.hpp"

namespace moshpit {

// EMNIST stores its images transposed; they are turned upright, like those of the other sets.
// Errors: io if a file is missing or unreadable, bad_data if its bytes make no sense.
Result<Dataset> read_idx(const std::filesystem::path& folder);

Result<std::vector<Label>> read_idx_training_labels(const std::filesystem::path& folder);

// Ten classes, as most of these sets have, or as many as the largest label asks for.
// Requires: there is a label.
std::size_t idx_classes_for(const std::vector<Label>& labels);

}  // namespace moshpit
