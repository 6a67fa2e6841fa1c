// The functions of moshpit/checkpoint.hpp.
#include "moshpit/checkpoint.hpp"

#include <algorithm>

#include "checkpoint/checkpoint_folder.hpp"

namespace moshpit {

const Checkpoint::Section* Checkpoint::find(const std::string& name) const {
  const auto section = std::ranges::find(sections, name, &Section::name);
  return section == sections.end() ? nullptr : &*section;
}

std::span<const float> Checkpoint::values_of(const std::string& name) const {
  const Section* const section = find(name);
  if (section == nullptr) return {};
  const auto in_file = spilled.find(name);
  return in_file != spilled.end() ? std::span<const float>(in_file->second) : section->values;
}

Result<std::string> save_checkpoint(const std::string& folder, const Checkpoint& checkpoint,
                                    std::size_t keep) {
  auto found = CheckpointFolder::at(folder);
  return found ? found->save(checkpoint, keep) : found.error();
}

Result<LoadedCheckpoint> load_newest_checkpoint(const std::string& folder) {
  return load_newest_checkpoint(folder, Loading::in_memory);
}

Result<LoadedCheckpoint> load_newest_checkpoint(const std::string& folder, Loading loading) {
  auto found = CheckpointFolder::at(folder);
  return found ? found->load_newest(loading) : found.error();
}

Result<Checkpoint> load_checkpoint(const std::string& file) {
  const auto files = files_at(file);
  return files ? read_checkpoint(**files, file) : files.error();
}

}  // namespace moshpit
