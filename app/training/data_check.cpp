#include "app/training/data_check.hpp"

#include <limits>

#include "models/data/left_out.hpp"
#include "models/data/read.hpp"
#include "models/data/text.hpp"

namespace moshpit {
namespace {

Result<std::size_t> samples_in(const RunSettings& settings, const std::string& path) {
  if (path.empty()) return std::numeric_limits<std::size_t>::max();
  if (settings.model.starts_with("albert")) {
    const auto text = read_text(path);
    if (!text) return text.error();
    return sentences_in(*text);
  }
  const auto images = read_dataset(path, usual_picture, Pictures::in_files);
  if (!images) return images.error();
  return images->train.size();
}

}  // namespace

std::optional<Error> problem_with_data(const RunSettings& settings, const OwnData& data) {
  const auto samples = samples_in(settings, data.folder);
  if (!samples) return samples.error();
  if (const auto part = Part::parse(data.shard, *samples); !part) return part.error();
  return std::nullopt;
}

std::vector<std::string> data_warnings(const RunSettings& settings, const OwnData& data) {
  if (data.folder.empty()) return {};
  return settings.model.starts_with("albert") ? text_warnings(data.folder)
                                              : dataset_warnings(data.folder);
}

}  // namespace moshpit
