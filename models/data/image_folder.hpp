// Reads a data set that lies as ImageNet does: train/CLASS/*.jpg and val/CLASS/*.jpg (or .jpeg or
// .png, in any case), one folder a class, named as one likes. All pictures are brought to one
// shape. Files are foreign: every fault is one sentence.
#pragma once

#include <cstdint>
#include <filesystem>

#include "models/data/dataset.hpp"
#include "moshpit/result.hpp"

namespace moshpit {

enum class Pictures : std::uint8_t {
  held,      // decoded: 100,000 of 64 x 64 are 1.2 GB
  in_files,  // until a batch needs them: ImageNet, and whatever a network takes longer for
};

// Classes are numbered in the order of the names of the folders in train/, pictures in the order of
// theirs. Errors: io if a folder is missing or a file cannot be read; bad_data if val/ has a class
// that train/ lacks; of pictures that are held, also if one makes no sense or they would take more
// than 8 GiB. Requires: one or three channels, sides not zero.
Result<Dataset> read_image_folder(const std::filesystem::path& folder, const ImageShape& shape,
                                  Pictures pictures = Pictures::held);

// Of pictures in files those stay that fall to `peer` of `peers`. The names of class and file
// decide, so that one picture more or fewer on a machine changes nothing for the others. Of few
// pictures none may fall to a peer: it keeps all. Requires: peer < peers.
void keep_part(Examples& examples, std::size_t peer, std::size_t peers);

}  // namespace moshpit
