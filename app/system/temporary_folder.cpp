#include "app/system/temporary_folder.hpp"

#include <filesystem>
#include <stdlib.h>
#include <system_error>

namespace moshpit {
namespace {

Result<std::string> make_folder(const std::string& name) {
  std::error_code problem;
  const auto place = std::filesystem::temp_directory_path(problem);
  std::string path = (place / (name + "-XXXXXX")).string();
  if (!problem && mkdtemp(path.data())) return path;
  return Error(ErrorCode::io, "Cannot create a temporary folder. Set TMPDIR to a writable folder.");
}

}  // namespace

TemporaryFolder::TemporaryFolder(const std::string& name) : path_(make_folder(name)) {}

TemporaryFolder::~TemporaryFolder() {
  std::error_code ignored;
  if (path_) std::filesystem::remove_all(*path_, ignored);
}

}  // namespace moshpit
