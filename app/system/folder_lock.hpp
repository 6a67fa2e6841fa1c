// FolderLock: a folder that one process writes to, until it ends in whatever way. What is locked is
// a file "lock" in it, which stays.
#pragma once

#include <string>
#include <utility>

#include "moshpit/result.hpp"

namespace moshpit {

class FolderLock {
 public:
  // Makes the folder if it is missing. ErrorCode::invalid_argument if another process has it. No
  // name, and a file system without locks, lock nothing.
  static Result<FolderLock> take(const std::string& folder);

  FolderLock(FolderLock&& other) noexcept : descriptor_(std::exchange(other.descriptor_, -1)) {}
  FolderLock& operator=(FolderLock&&) = delete;
  ~FolderLock();

 private:
  explicit FolderLock(int descriptor) : descriptor_(descriptor) {}

  int descriptor_;
};

}  // namespace moshpit
