#include "net/key_file.hpp"

#include <cerrno>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <fcntl.h>
#include <optional>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "net/keep_from_children.hpp"

namespace moshpit {
namespace {

namespace fs = std::filesystem;

// A private key in PEM has about 120 bytes; a file much larger is something else.
constexpr std::size_t size_limit = 4096;

Error system_error(const std::string& what, const fs::path& path) {
  return Error(ErrorCode::io,
               "Cannot " + what + " the key file '" + path.string() + "': " + std::strerror(errno) +
                   ". Check the folder and its permissions, or choose another file.");
}

bool write_all(int descriptor, const std::string& text) {
  std::size_t written = 0;
  while (written < text.size()) {
    const ssize_t more = ::write(descriptor, text.data() + written, text.size() - written);
    if (more < 0 && errno == EINTR) continue;
    if (more <= 0) return false;
    written += static_cast<std::size_t>(more);
  }
  return ::fsync(descriptor) == 0;
}

// The name appears only when the content is on the disk. A file that is there already is left
// alone: of two processes that start at once, both go on with the key of whoever was first, and the
// lock decides. Where the file system knows no hard links the last one's key stays.
Result<void> create(const fs::path& path, const std::string& text) {
  std::string draft = path.string() + ".XXXXXX";
  const int descriptor = ::mkostemp(draft.data(), O_CLOEXEC);
  if (descriptor < 0) return system_error("create", path);
  bool made = write_all(descriptor, text);
  made = made && (::link(draft.c_str(), path.c_str()) == 0 || errno == EEXIST ||
                  std::rename(draft.c_str(), path.c_str()) == 0);
  const int problem = errno;
  ::close(descriptor);
  ::unlink(draft.c_str());
  if (made) return {};
  errno = problem;
  return system_error("create", path);
}

std::optional<Error> objection(int descriptor, const fs::path& path) {
  struct stat status {};
  if (::fstat(descriptor, &status) != 0 || !S_ISREG(status.st_mode)) {
    return Error(
        ErrorCode::invalid_argument,
        "'" + path.string() + "' is not a regular file: give the path of the peer's key file.");
  }
  if ((status.st_mode & (S_IRWXG | S_IRWXO)) != 0) {
    return Error(ErrorCode::invalid_argument, "The key file '" + path.string() +
                                                  "' is readable by other users: run chmod 600 on "
                                                  "it, or delete it to create a new identity.");
  }
  return std::nullopt;
}

// Where a file system knows no locks, as some of clusters, nobody can find out who uses it.
std::optional<Error> lock(int descriptor, const fs::path& path) {
  if (::flock(descriptor, LOCK_EX | LOCK_NB) == 0 || errno != EWOULDBLOCK) return std::nullopt;
  return Error(
      ErrorCode::invalid_argument,
      "The key file '" + path.string() +
          "' is in use by another peer: give every peer on this machine its own key file.");
}

std::optional<std::string> read_all(int descriptor) {
  std::string text(size_limit, '\0');
  std::size_t length = 0;
  while (length < text.size()) {
    const ssize_t more = ::read(descriptor, text.data() + length, text.size() - length);
    if (more < 0 && errno == EINTR) continue;
    if (more < 0) return std::nullopt;
    if (more == 0) break;
    length += static_cast<std::size_t>(more);
  }
  text.resize(length);
  return text;
}

// For writing too: over NFS only that can be locked.
int open_to_lock(const fs::path& path) {
  const int flags = O_CLOEXEC | O_NONBLOCK;
  const int descriptor = ::open(path.c_str(), O_RDWR | flags);
  const bool is_there = descriptor >= 0 || errno == ENOENT;
  return is_there ? descriptor : ::open(path.c_str(), O_RDONLY | flags);
}

}  // namespace

Result<KeyFile> KeyFile::open(const fs::path& path, KeyUse use,
                              const std::function<std::string()>& fresh) {
  int descriptor = open_to_lock(path);
  if (descriptor < 0 && errno == ENOENT) {
    Result<void> created = create(path, fresh());
    if (!created) return created.error();
    descriptor = open_to_lock(path);
  }
  if (descriptor < 0) return system_error("open", path);
  KeyFile file(descriptor);
  if (use == KeyUse::peer) keep_from_children(descriptor);
  std::optional<Error> problem = objection(descriptor, path);
  if (!problem && use == KeyUse::peer) problem = lock(descriptor, path);
  if (problem) return *std::move(problem);
  std::optional<std::string> text = read_all(descriptor);
  if (!text) return system_error("read", path);
  file.text_ = *std::move(text);
  return file;
}

KeyFile& KeyFile::operator=(KeyFile&& other) noexcept {
  std::swap(descriptor_, other.descriptor_);
  std::swap(text_, other.text_);
  return *this;
}

KeyFile::~KeyFile() {
  if (descriptor_ < 0) return;
  ::flock(descriptor_, LOCK_UN);  // a process that was forked off has it open, too
  ::close(descriptor_);
}

}  // namespace moshpit
