// Lists an image data set with one folder for each class, without opening an image.
#pragma once

#include <filesystem>
#include <string>
#include <vector>

#include "models/data/dataset.hpp"
#include "moshpit/result.hpp"

namespace moshpit {

struct PictureList {
  std::filesystem::path folder;
  std::vector<std::string> files = {};
  std::vector<Label> labels = {};
};

struct PictureListing {
  std::vector<std::string> class_names;  // sorted; a label is an index
  PictureList train;
  PictureList test;
  std::vector<std::filesystem::path> skipped;  // not JPEG or PNG, or in no class
};

// Whether it has a folder train/ or training/, in any case.
bool has_training_folder(const std::filesystem::path& folder);

// The test images are in the first of val/, valid/, validation/, test/ and testing/. A class has
// all the images below its folder, as in torchvision. Tiny ImageNet's val_annotations.txt can take
// the place of class folders. Errors: as read_image_folder().
Result<PictureListing> list_pictures(const std::filesystem::path& folder);

}  // namespace moshpit
