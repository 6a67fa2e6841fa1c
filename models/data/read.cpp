#include "models/data/read.hpp"

#include "models/data/cifar.hpp"
#include "models/data/find_data.hpp"
#include "models/data/idx.hpp"

namespace moshpit {

Result<Dataset> read_dataset(const std::filesystem::path& folder, const ImageShape& shape,
                             Pictures pictures) {
  const auto found = find_dataset(folder);
  if (!found) return found.error();
  if (found->format == DataFormat::idx) return read_idx(found->path);
  if (found->format == DataFormat::cifar) return read_cifar(found->path);
  return read_image_folder(found->path, shape, pictures);
}

}  // namespace moshpit
