// Gives the library's checkpoints the buckets of moshpit/_folder/bucket.py.
#include <exception>
#include <memory>
#include <string>
#include <type_traits>
#include <utility>
#include <vector>

#include "moshpit/file_system.hpp"
#include "python/conversions.hpp"
#include "python/module.hpp"

namespace moshpit {
namespace {

// Such as KeyboardInterrupt. It must not pass through the library, so this thread's calls fail
// until raise() has thrown it again.
thread_local std::exception_ptr interruption;

template <class Call, class Value = std::invoke_result_t<Call>>
Result<Value> in_python(Call call) {
  const Error interrupted(ErrorCode::cancelled, "The transfer was interrupted.");
  if (interruption) return interrupted;
  const py::gil_scoped_acquire turn;
  try {
    if constexpr (std::is_void_v<Value>) {
      call();
      return {};
    } else {
      return call();
    }
  } catch (const py::error_already_set& error) {
    if (error.matches(PyExc_OSError)) return Error(ErrorCode::io, py::str(error.value()));
    interruption = std::current_exception();
    return interrupted;
  }
}

py::object path_of(const std::string& url) {
  return py::module_::import("moshpit._folder.bucket").attr("BucketPath")(url);
}

py::memoryview view_of(std::span<const std::byte> bytes) {
  return py::memoryview::from_memory(bytes.data(), std::ssize(bytes));
}

// An object of Python that a thread may drop without its turn.
using Held = std::shared_ptr<py::object>;

Held held(py::object object) {
  return {new py::object(std::move(object)), [](const py::object* one) {
            const py::gil_scoped_acquire turn;
            delete one;
          }};
}

class BucketWriter final : public FileSystem::Writer {
 public:
  explicit BucketWriter(py::object draft) : draft_(held(std::move(draft))) {}

  Result<void> write(std::span<const std::byte> bytes) override {
    return in_python([&] { draft_->attr("write")(view_of(bytes)); });
  }
  Result<void> rewrite_start(std::span<const std::byte> bytes) override {
    return in_python([&] { draft_->attr("write")(view_of(bytes), 0); });
  }
  Result<void> sync() override { return {}; }  // rename() uploads it

 private:
  Held draft_;
};

class BucketReader final : public FileSystem::Reader {
 public:
  explicit BucketReader(py::object download)
      : size_(download.attr("size").cast<std::uint64_t>()), download_(held(std::move(download))) {}

  std::uint64_t size() const override { return size_; }
  Result<void> read(std::span<std::byte> bytes) override {
    return in_python([&] {
      download_->attr("fill")(py::memoryview::from_memory(bytes.data(), std::ssize(bytes)));
    });
  }

 private:
  std::uint64_t size_;
  Held download_;
};

class BucketFiles final : public FileSystem {
 public:
  Result<void> make_folder(const std::string& /*folder*/) override { return {}; }
  Result<void> sync_folder(const std::string& /*folder*/) override { return {}; }
  Result<std::vector<std::string>> names_in(const std::string& folder) override {
    return in_python(
        [&] { return path_of(folder).attr("names")().cast<std::vector<std::string>>(); });
  }
  Result<std::unique_ptr<Writer>> create(const std::string& file) override {
    return in_python([&]() -> std::unique_ptr<Writer> {
      return std::make_unique<BucketWriter>(path_of(file).attr("draft")());
    });
  }
  Result<std::unique_ptr<Reader>> open(const std::string& file) override {
    return in_python([&]() -> std::unique_ptr<Reader> {
      return std::make_unique<BucketReader>(path_of(file).attr("download")());
    });
  }
  Result<void> rename(const std::string& from, const std::string& to) override {
    return in_python([&] { path_of(from).attr("rename")(path_of(to)); });
  }
  Result<void> remove(const std::string& file) override {
    return in_python([&] { path_of(file).attr("unlink")(); });
  }
};

}  // namespace

void rethrow_interruption() {
  if (interruption) std::rethrow_exception(std::exchange(interruption, nullptr));
}

void add_buckets() {
  static BucketFiles files;
  use_for_urls(&files);
}

}  // namespace moshpit
