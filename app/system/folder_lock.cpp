#include "app/system/folder_lock.hpp"

#include <cerrno>
#include <fcntl.h>
#include <filesystem>
#include <sys/file.h>
#include <sys/types.h>
#include <system_error>
#include <unistd.h>

namespace moshpit {
namespace {

// As far as the user's umask allows: others of a group may share the folder.
constexpr mode_t for_everybody = 0666;

}  // namespace

Result<FolderLock> FolderLock::take(const std::string& folder) {
  if (folder.empty()) return FolderLock(-1);
  std::error_code unknown;  // whoever writes there says what is wrong
  std::filesystem::create_directories(folder, unknown);
  // Other machines see the lock of a file that is open for writing, and none of a folder.
  const std::string file = folder + "/lock";
  FolderLock lock(open(file.c_str(), O_RDWR | O_CREAT | O_CLOEXEC, for_everybody));
  if (lock.descriptor_ >= 0 && flock(lock.descriptor_, LOCK_EX | LOCK_NB) != 0 &&
      errno == EWOULDBLOCK) {
    return Error(ErrorCode::invalid_argument,
                 "Another process is writing checkpoints to " + folder +
                     ". Give each process its own --checkpoints folder.");
  }
  return lock;
}

FolderLock::~FolderLock() {
  if (descriptor_ >= 0) close(descriptor_);
}

}  // namespace moshpit
