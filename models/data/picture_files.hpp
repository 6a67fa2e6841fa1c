// Pictures that are read from their files when they are needed: decoding one takes some
// milliseconds.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <vector>

#include "models/data/dataset.hpp"
#include "models/data/view.hpp"
#include "moshpit/result.hpp"

namespace moshpit {

struct PictureFile {
  std::string path;
  View view;
};

// In their order, as decode_image() gives them, by as many threads as there are processors, or by
// the caller alone. Errors: io if a file cannot be read, and those of decode_image().
std::vector<Result<std::vector<std::uint8_t>>> read_pictures(std::span<const PictureFile> files,
                                                             const ImageShape& shape,
                                                             bool alone = false);

}  // namespace moshpit
