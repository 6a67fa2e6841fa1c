// Reads the IDX files of MNIST and of the data sets made in its image (Fashion-MNIST,
// Kuzushiji-MNIST, ...). The four files have the usual names, each with or without ".gz"; a file is
// taken for gzip by its bytes, not by its name. Files are foreign: what they claim is checked
// against their length before memory is asked for, and every fault is one sentence.
#pragma once

#include <filesystem>

#include "models/data/dataset.hpp"
#include "moshpit/result.hpp"

namespace moshpit {

// Ten classes, as most of these sets have, or as many as the largest label asks for.
// Errors: io if a file is missing or unreadable, bad_data if its bytes make no sense.
Result<Dataset> read_idx(const std::filesystem::path& folder);

}  // namespace moshpit
