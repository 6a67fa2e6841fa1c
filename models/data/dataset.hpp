// Labelled images: bytes as they lie in the file, and mini-batches of floats cut from them. Images
// stay bytes until a batch needs them: 60,000 small ones are 47 MB instead of 188 MB in every peer
// of one machine.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <vector>

#include "base/random.hpp"

namespace moshpit {

// Channels are planes, one after the other, each row by row.
struct ImageShape {
  std::size_t channels = 1;  // 1: grey; 3: red, green, blue
  std::size_t height = 0;
  std::size_t width = 0;

  std::size_t pixels() const { return channels * height * width; }  // bytes an image
  bool operator==(const ImageShape&) const = default;
};

using Label = std::uint16_t;  // ImageNet has a thousand

// Image i is images[i * pixels(), (i + 1) * pixels()), 0 is black; its class is labels[i]. Where
// images are too many to be held, it is the picture in files[i], which is brought to the shape
// whenever a batch needs it.
struct Examples {
  ImageShape shape;
  std::vector<std::uint8_t> images;
  std::vector<Label> labels;
  std::vector<std::string> files = {};
  // Whether they show the same when they are cropped or mirrored, as photographs do and letters
  // do not.
  bool photographs = false;
  // Whether files are read by the thread that needs them alone, and only then.
  bool read_alone = false;

  std::size_t pixels() const { return shape.pixels(); }
  std::size_t size() const { return labels.size(); }
};

// Both parts have one shape.
struct Dataset {
  std::size_t classes = 0;  // every label is below
  Examples train;
  Examples test;
  bool drawn = false;                         // by digits.hpp: nobody's own
  std::vector<std::string> class_names = {};  // by label; empty where the data have none

  const ImageShape& shape() const { return train.shape; }
  std::size_t pixels() const { return train.pixels(); }
};

// Image by image, each pixel scaled from [0, 255] to [-0.625, 1.875].
struct Batch {
  std::vector<float> images;
  std::vector<Label> labels;
  std::string problem = {};  // with a picture that was left out; empty if there was none

  std::size_t size() const { return labels.size(); }
};

// Makes `batch` the chosen examples, in that order, and keeps its memory. Files that cannot be read
// are left out; several threads read, unless `read_alone`. With `views`, which is for training,
// photographs are seen each time from another side (models/data/view.hpp). Requires: every index <
// examples.size().
void gather(const Examples& examples, std::span<const std::uint32_t> chosen, Batch& batch,
            Random* views = nullptr);

}  // namespace moshpit
