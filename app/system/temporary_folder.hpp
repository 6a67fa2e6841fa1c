// TemporaryFolder: a place for files that nobody needs afterwards. It goes with this object, and
// all that is in it.
#pragma once

#include <string>

#include "moshpit/result.hpp"

namespace moshpit {

class TemporaryFolder {
 public:
  // Its name begins like this.
  explicit TemporaryFolder(const std::string& name);
  TemporaryFolder(const TemporaryFolder&) = delete;
  TemporaryFolder& operator=(const TemporaryFolder&) = delete;
  ~TemporaryFolder();

  // Error: io, if there is no place for it.
  const Result<std::string>& path() const { return path_; }

 private:
  Result<std::string> path_;
};

}  // namespace moshpit
