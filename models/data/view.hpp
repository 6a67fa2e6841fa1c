// View: which part of a photograph one sees, and whether in a mirror. In training each pass shows
// other ones, so that a network learns what a picture is of and not its pixels. Pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>

#include "base/random.hpp"
#include "models/data/dataset.hpp"

namespace moshpit {

// A part of a large picture, drawn before its size is known ("Going deeper with convolutions",
// Szegedy et al. 2014, section 6): what ImageNet's are trained with. Without a word it is the
// middle, as large as fits.
struct View {
  double area = 1;   // share of the picture
  double ratio = 1;  // of its width to its height, by that of the shape it is brought to
  double down = 0.5, across = 0.5;  // where it lies: 0 at the top and left, 1 at the other edge
  bool mirrored = false;
};

// From 8 % to all of the picture, stretched by a third at most.
View draw_view(Random& random);

// Small images keep their size: one is moved by an eighth of its sides at most, with black coming
// in, and mirrored every other time (He et al. 2015, arXiv 1512.03385, section 4.2). Requires:
// `image` and `view` have shape.pixels() bytes and do not overlap.
void move_at_random(std::span<const std::uint8_t> image, const ImageShape& shape, Random& random,
                    std::span<std::uint8_t> view);

// Left becomes right, in every plane.
void mirror(std::span<std::uint8_t> image, const ImageShape& shape);

}  // namespace moshpit
