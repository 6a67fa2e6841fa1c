// Checks a peer's model settings and data without building the model.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "app/training/learners.hpp"

namespace moshpit {

// The checks that need only the settings and a look at the data's path.
std::optional<Error> problem_with_choices(const RunSettings& settings, const OwnData& data);

// Reads the data as training would, but decodes no image and trains no tokenizer.
std::optional<Error> problem_with_data(const RunSettings& settings, const OwnData& data);

// Files that are skipped and classes that are empty.
std::vector<std::string> data_warnings(const RunSettings& settings, const OwnData& data);

}  // namespace moshpit
