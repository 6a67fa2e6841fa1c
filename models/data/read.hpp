// Reads whatever labelled images a folder holds: IDX files (models/data/idx.hpp), CIFAR-10 in
// binary form (models/data/cifar.hpp), or pictures in a folder a class (data/image_folder.hpp).
#pragma once

#include <filesystem>

#include "models/data/dataset.hpp"
#include "models/data/image_folder.hpp"
#include "moshpit/result.hpp"

namespace moshpit {

// What pictures are brought to if nobody says otherwise; the other formats have shapes of their
// own. Small ImageNet sets (Tiny ImageNet) are of this shape.
inline constexpr ImageShape usual_picture{3, 64, 64};

// Reads the data set that find_dataset() finds at or below the path.
// Errors: as that and the readers'. Requires: as read_image_folder().
Result<Dataset> read_dataset(const std::filesystem::path& folder,
                             const ImageShape& shape = usual_picture,
                             Pictures pictures = Pictures::held);

}  // namespace moshpit
