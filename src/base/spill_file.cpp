#include "base/spill_file.hpp"

#include <algorithm>
#include <cerrno>
#include <cstdlib>
#include <fcntl.h>
#include <memory>
#include <span>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "base/assert.hpp"
#include "base/bytes.hpp"

namespace moshpit {
namespace {

// With a page that is read, the system maps its neighbours: at most 2 MiB of values.
constexpr std::size_t neighbourhood = std::size_t{1} << 19;

// The deleter of such values, and the mark by which they are recognized.
struct FileMapping {
  void* address = nullptr;
  std::size_t bytes = 0;

  void operator()(const float* /*values*/) const { munmap(address, bytes); }
};

int open_unnamed_file() {
  const char* const chosen = std::getenv("TMPDIR");
  const char* const folder = chosen != nullptr && *chosen != '\0' ? chosen : "/var/tmp";
  return open(folder, O_TMPFILE | O_EXCL | O_RDWR | O_CLOEXEC, S_IRUSR | S_IWUSR);
}

// Checkpoints may need the same disk, and matter more.
bool has_room(int file, std::size_t bytes) {
  struct statvfs disk {};
  return fstatvfs(file, &disk) == 0 && disk.f_bavail * disk.f_frsize / 2 >= bytes;
}

bool append_to(int file, ByteView bytes) {
  while (!bytes.empty()) {
    const ssize_t written = ::write(file, bytes.data(), bytes.size());
    if (written < 0 && errno == EINTR) continue;
    if (written <= 0) return false;
    bytes = bytes.subspan(static_cast<std::size_t>(written));
  }
  return true;
}

bool fill_file(int file, std::size_t size, const ValueStream& stream) {
  bool is_written = true;
  std::size_t given = 0;
  stream([&](std::span<const float> piece) {
    is_written = is_written && append_to(file, std::as_bytes(piece));
    given += piece.size();
  });
  MOSHPIT_ASSERT(given == size);
  return is_written;
}

}  // namespace

std::optional<Values> SpillFile::write(std::size_t size, const ValueStream& stream) {
  const std::size_t bytes = size * sizeof(float);
  const int file = open_unnamed_file();
  if (file < 0) return std::nullopt;
  const bool is_written = has_room(file, bytes) && fill_file(file, size, stream);
  void* const address =
      is_written ? mmap(nullptr, bytes, PROT_READ, MAP_SHARED, file, 0) : MAP_FAILED;
  close(file);
  if (address == MAP_FAILED) return std::nullopt;
  return Values(Values::Memory(static_cast<const float*>(address), FileMapping{address, bytes}),
                size);
}

Values SpillFile::copy(std::size_t size, const ValueStream& stream) {
  auto spilled = size >= smallest_state ? write(size, stream) : std::nullopt;
  return spilled ? *std::move(spilled) : Values(collected(stream, size));
}

bool SpillFile::holds(const Values& values) {
  return std::get_deleter<FileMapping>(values.memory_) != nullptr;
}

void SpillFile::unmap(const Values& values) {
  const auto* const mapping = std::get_deleter<FileMapping>(values.memory_);
  if (mapping == nullptr) return;
  const std::span file(static_cast<float*>(mapping->address), mapping->bytes / sizeof(float));
  const auto first = static_cast<std::size_t>(values.data() - file.data());
  const std::size_t begin = (std::max(first, neighbourhood) / neighbourhood - 1) * neighbourhood;
  const std::size_t end = std::min(file.size(), first + values.size() + neighbourhood);
  madvise(&file[begin], (end - begin) * sizeof(float), MADV_DONTNEED);
}

}  // namespace moshpit
