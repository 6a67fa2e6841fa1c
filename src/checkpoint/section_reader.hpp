// SectionReader: reads the values of a checkpoint's next section, and hashes them. One thread.
#pragma once

#include <cstddef>
#include <optional>
#include <span>
#include <vector>

#include "base/running_sha256.hpp"
#include "checkpoint/file_system.hpp"
#include "moshpit/values.hpp"

namespace moshpit {

class SectionReader {
 public:
  // The file outlives it.
  explicit SectionReader(FileSystem::Reader& file) : file_(file) {}

  // Call one of these two, once.
  std::vector<float> read(std::size_t size);
  // Nothing if no temporary file can be written. The position in the file is then unspecified.
  std::optional<Values> spill(std::size_t size);
  // The digest, or why the values are not those of the file.
  Result<Digest> finish();

 private:
  void fill(std::span<float> values);

  FileSystem::Reader& file_;
  RunningSha256 digest_;
  Result<void> outcome_;
};

}  // namespace moshpit
