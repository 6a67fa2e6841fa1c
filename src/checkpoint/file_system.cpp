#include "checkpoint/file_system.hpp"

#include "moshpit/typed_path.hpp"

namespace moshpit {
namespace {

// Of the whole process, like its mounts.
FileSystem* files_of_urls = nullptr;

}  // namespace

void use_for_urls(FileSystem* files) { files_of_urls = files; }

Result<FileSystem*> files_at(const std::string& place) {
  static SystemFiles local;
  if (!is_url(place)) return &local;
  if (files_of_urls != nullptr) return files_of_urls;
  return url_is_no_path(place);
}

}  // namespace moshpit
