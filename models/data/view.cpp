#include "models/data/view.hpp"

#include <algorithm>
#include <cmath>

namespace moshpit {
namespace {

constexpr double least_area = 0.08;
constexpr double most_stretched = 4.0 / 3;

}  // namespace

View draw_view(Random& random) {
  View view;
  view.area = least_area + (1 - least_area) * random.unit();
  view.ratio = std::exp(std::log(most_stretched) * (2 * random.unit() - 1));
  view.down = random.unit();
  view.across = random.unit();
  view.mirrored = random.chance(0.5);
  return view;
}

void mirror(std::span<std::uint8_t> image, const ImageShape& shape) {
  for (std::size_t row = 0; row < shape.channels * shape.height; ++row) {
    std::ranges::reverse(image.subspan(row * shape.width, shape.width));
  }
}

void move_at_random(std::span<const std::uint8_t> image, const ImageShape& shape, Random& random,
                    std::span<std::uint8_t> view) {
  const auto draw = [&random](std::size_t side) {
    const std::size_t furthest = side / 8;
    return static_cast<std::ptrdiff_t>(random.below(2 * furthest + 1)) -
           static_cast<std::ptrdiff_t>(furthest);
  };
  const std::ptrdiff_t down = draw(shape.height);
  const std::ptrdiff_t across = draw(shape.width);
  const auto height = static_cast<std::ptrdiff_t>(shape.height);
  const auto width = static_cast<std::ptrdiff_t>(shape.width);
  std::ranges::fill(view, std::uint8_t{0});
  for (std::size_t channel = 0; channel < shape.channels; ++channel) {
    const std::size_t plane = channel * shape.height * shape.width;
    for (std::ptrdiff_t y = std::max<std::ptrdiff_t>(0, down); y < std::min(height, height + down);
         ++y) {
      const std::ptrdiff_t first = std::max<std::ptrdiff_t>(0, across);
      const std::ptrdiff_t count = width - std::abs(across);
      const std::uint8_t* from = &image[plane] + (y - down) * width + (first - across);
      std::copy_n(from, count, &view[plane] + y * width + first);
    }
  }
  if (random.chance(0.5)) mirror(view, shape);
}

}  // namespace moshpit
