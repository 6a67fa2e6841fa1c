#include "models/data/cifar.hpp"

#include <algorithm>
#include <cstdint>
#include <fmt/format.h>
#include <fstream>
#include <string>
#include <vector>

#include "models/data/cifar_pickle.hpp"
#include "models/data/folder.hpp"
#include "models/data/whole_file.hpp"

namespace moshpit {
namespace {

namespace fs = std::filesystem;

constexpr ImageShape shape{3, 32, 32};
constexpr std::size_t most_batches = 5;  // as many training files as the data set has

struct CifarFiles {
  std::size_t classes = 10;
  bool is_pickled = false;
  std::vector<fs::path> train = {};
  fs::path test = {};
  bool is_there = false;
};

// Those of CIFAR-10's binary version if there are none.
CifarFiles cifar_files_in(const fs::path& folder) {
  std::vector<CifarFiles> versions;
  for (const std::string ending : {".bin", ""}) {
    CifarFiles ten{10, ending.empty(), {}, folder / ("test_batch" + ending)};
    for (std::size_t i = 1; i <= most_batches; ++i) {
      ten.train.push_back(folder / fmt::format("data_batch_{}{}", i, ending));
    }
    ten.is_there = std::ranges::any_of(ten.train, is_plain_file);
    CifarFiles hundred{
        100, ending.empty(), {folder / ("train" + ending)}, folder / ("test" + ending)};
    hundred.is_there = is_plain_file(hundred.train[0]) && is_plain_file(hundred.test);
    versions.insert(versions.end(), {ten, hundred});
  }
  const auto found = std::ranges::find_if(versions, &CifarFiles::is_there);
  return found == versions.end() ? versions.front() : *found;
}

Error missing_batch(const fs::path& path) {
  return Error(ErrorCode::io, fmt::format("{} cannot be read; give the folder that contains all "
                                          "files of CIFAR-10 or CIFAR-100",
                                          path.string()));
}

Error wrong_label(const fs::path& path, std::size_t image, std::size_t label, std::size_t classes) {
  return Error(ErrorCode::bad_data,
               fmt::format("{} is corrupt: image {} has the label {}, but labels must be 0 to {}; "
                           "download it again",
                           path.string(), image, label, classes - 1));
}

Result<void> add_pickle(const fs::path& path, std::size_t classes, Examples& examples) {
  const auto bytes = whole_file(path);
  if (!bytes) return missing_batch(path);
  const auto batch = unpickle_batch(*bytes);
  if (!batch) {
    return Error(ErrorCode::bad_data,
                 fmt::format("{} is truncated, or is not a batch of CIFAR's Python version; "
                             "download it again",
                             path.string()));
  }
  for (std::size_t i = 0; i < batch->labels.size(); ++i) {
    if (batch->labels[i] >= classes) return wrong_label(path, i, batch->labels[i], classes);
    examples.labels.push_back(static_cast<Label>(batch->labels[i]));
  }
  examples.images.insert(examples.images.end(), batch->images.begin(), batch->images.end());
  return {};
}

// Adds the file's images. Memory grows with what is read.
Result<void> add_file(const fs::path& path, std::size_t classes, Examples& examples) {
  std::ifstream file(path, std::ios::binary);
  if (!file) return missing_batch(path);
  const std::size_t before = examples.size();
  const std::size_t label_at = classes == 100 ? 1 : 0;  // CIFAR-100 begins with a coarse label
  std::vector<char> record(label_at + 1 + shape.pixels());
  while (file.read(record.data(), static_cast<std::streamsize>(record.size()))) {
    const auto label = static_cast<std::uint8_t>(record[label_at]);
    if (label >= classes) return wrong_label(path, examples.size() - before, label, classes);
    examples.labels.push_back(label);
    examples.images.insert(examples.images.end(), &record[label_at + 1],
                           record.data() + record.size());
  }
  if (file.gcount() != 0 || examples.size() == before) {
    return Error(ErrorCode::bad_data, fmt::format("{} is truncated: it ends after {} images and {} "
                                                  "of the next image's {} bytes; download it again",
                                                  path.string(), examples.size() - before,
                                                  file.gcount(), record.size()));
  }
  return {};
}

}  // namespace

bool has_cifar_files(const fs::path& folder) { return cifar_files_in(folder).is_there; }

Result<Dataset> read_cifar(const fs::path& folder) {
  const CifarFiles files = cifar_files_in(folder);
  const auto add = files.is_pickled ? add_pickle : add_file;
  Dataset data{files.classes, {shape, {}, {}}, {shape, {}, {}}};
  data.train.photographs = true;
  for (const fs::path& path : files.train) {
    if (files.is_there && !is_plain_file(path)) continue;
    if (auto added = add(path, files.classes, data.train); !added) return added.error();
  }
  if (auto added = add(files.test, files.classes, data.test); !added) return added.error();
  return data;
}

std::vector<fs::path> missing_cifar_batches(const fs::path& folder) {
  std::vector<fs::path> missing = cifar_files_in(folder).train;
  std::erase_if(missing, is_plain_file);
  return missing;
}

}  // namespace moshpit
