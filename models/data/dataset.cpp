#include "models/data/dataset.hpp"

#include "base/assert.hpp"
#include "models/data/picture_files.hpp"
#include "models/data/view.hpp"

namespace moshpit {
namespace {

// Brings the pixels of digits and of clothes near mean 0 and deviation 1. Against plain [0, 1] this
// is worth half a point on Fashion-MNIST after 8 passes (89.3 % instead of 88.8 %).
constexpr float contrast = 2.5f / 255;
constexpr float darkness = 0.625f;

void put(std::span<const std::uint8_t> image, float* to) {
  for (const std::uint8_t pixel : image) *to++ = static_cast<float>(pixel) * contrast - darkness;
}

void gather_held(const Examples& examples, std::span<const std::uint32_t> chosen, Batch& batch,
                 Random* views) {
  const std::size_t pixels = examples.pixels();
  const bool moves = views != nullptr && examples.photographs;
  std::vector<std::uint8_t> view(moves ? pixels : 0);
  for (std::size_t i = 0; i < chosen.size(); ++i) {
    std::span<const std::uint8_t> image(examples.images.data() + chosen[i] * pixels, pixels);
    if (moves) {
      move_at_random(image, examples.shape, *views, view);
      image = view;
    }
    put(image, batch.images.data() + i * pixels);
  }
}

void gather_files(const Examples& examples, std::span<const std::uint32_t> chosen, Batch& batch,
                  Random* views) {
  std::vector<PictureFile> files;
  for (const std::uint32_t index : chosen) {
    files.push_back({examples.files[index], {}});
    if (views != nullptr && examples.photographs) files.back().view = draw_view(*views);
  }
  const auto pictures = read_pictures(files, examples.shape, examples.read_alone);
  std::size_t good = 0;
  for (std::size_t i = 0; i < pictures.size(); ++i) {
    if (!pictures[i]) {
      batch.problem = pictures[i].error().message();
      continue;
    }
    put(*pictures[i], batch.images.data() + good * examples.pixels());
    batch.labels[good++] = batch.labels[i];
  }
  batch.images.resize(good * examples.pixels());
  batch.labels.resize(good);
}

}  // namespace

void gather(const Examples& examples, std::span<const std::uint32_t> chosen, Batch& batch,
            Random* views) {
  batch.images.resize(chosen.size() * examples.pixels());
  batch.labels.clear();
  batch.problem.clear();
  for (const std::uint32_t index : chosen) {
    MOSHPIT_ASSERT(index < examples.size());
    batch.labels.push_back(examples.labels[index]);
  }
  if (examples.files.empty()) return gather_held(examples, chosen, batch, views);
  gather_files(examples, chosen, batch, views);
}

}  // namespace moshpit
