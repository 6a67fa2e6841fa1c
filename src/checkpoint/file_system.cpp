#include "checkpoint/file_system.hpp"

#include <atomic>

#include "moshpit/typed_path.hpp"

namespace moshpit {
namespace {

std::atomic<FileSystem*> files_of_urls = nullptr;

}  // namespace

void use_for_urls(FileSystem* files) { files_of_urls = files; }

Result<FileSystem*> files_at(const std::string& place) {
  static SystemFiles local;
  if (!is_url(place)) return &local;
  if (FileSystem* const files = files_of_urls) return files;
  return url_is_no_path(place);
}

}  // namespace moshpit
