#include "models/data/picture_files.hpp"

#include <algorithm>
#include <fmt/format.h>
#include <thread>

#include "models/data/image.hpp"
#include "models/data/whole_file.hpp"

namespace moshpit {
namespace {

using Picture = Result<std::vector<std::uint8_t>>;

Picture read_picture(const PictureFile& file, const ImageShape& shape) {
  const auto content = whole_file(file.path);
  if (!content) {
    return Error(ErrorCode::io, fmt::format("{} cannot be read; check its permissions", file.path));
  }
  const std::vector<std::uint8_t> bytes(content->begin(), content->end());
  return decode_image(bytes, shape, file.path, file.view);
}

}  // namespace

std::vector<Picture> read_pictures(std::span<const PictureFile> files, const ImageShape& shape,
                                   bool alone) {
  std::vector<Picture> pictures(files.size(), Picture(std::vector<std::uint8_t>()));
  const auto read_from = [&](std::size_t first, std::size_t step) {
    for (std::size_t i = first; i < files.size(); i += step) {
      pictures[i] = read_picture(files[i], shape);
    }
  };
  const std::size_t processors = alone ? 1 : std::max(1u, std::thread::hardware_concurrency());
  const std::size_t threads = std::min(processors, files.size());
  std::vector<std::jthread> others;  // joined when they are destroyed
  for (std::size_t i = 1; i < threads; ++i) others.emplace_back(read_from, i, threads);
  if (threads > 0) read_from(0, threads);
  others.clear();
  return pictures;
}

}  // namespace moshpit
