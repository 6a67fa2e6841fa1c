// MemoryFiles: a file system with one folder, in memory. One thread.
#pragma once

#include <algorithm>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "base/assert.hpp"
#include "checkpoint/file_system.hpp"

namespace moshpit {

class MemoryFiles final : public FileSystem {
 public:
  std::map<std::string, Bytes> files;  // by path

  Result<void> make_folder(const std::string&) override { return {}; }
  Result<void> sync_folder(const std::string&) override { return {}; }
  Result<std::vector<std::string>> names_in(const std::string& folder) override {
    std::vector<std::string> names;
    names.reserve(files.size());
    for (const auto& file : files) names.push_back(file.first.substr(folder.size() + 1));
    return names;
  }
  Result<std::unique_ptr<Writer>> create(const std::string& file) override {
    return std::unique_ptr<Writer>(std::make_unique<Appender>(files[file] = {}));
  }
  Result<std::unique_ptr<Reader>> open(const std::string& file) override {
    if (!files.contains(file)) return Error(ErrorCode::io, file);
    return std::unique_ptr<Reader>(std::make_unique<Cursor>(files[file]));
  }
  Result<void> rename(const std::string& from, const std::string& to) override {
    files[to] = files.at(from);
    return remove(from);
  }
  Result<void> remove(const std::string& file) override {
    if (files.erase(file) == 0) return Error(ErrorCode::io, file);
    return {};
  }

 private:
  struct Appender final : Writer {
    explicit Appender(Bytes& to) : file(to) {}
    Result<void> write(ByteView bytes) override {
      append(file, bytes);
      return {};
    }
    Result<void> rewrite_start(ByteView bytes) override {
      std::ranges::copy(bytes, file.begin());
      return {};
    }
    Result<void> sync() override { return {}; }

    Bytes& file;
  };

  struct Cursor final : Reader {
    explicit Cursor(ByteView from) : file(from) {}
    std::uint64_t size() const override { return file.size(); }
    // A reader must compare a length with size() before it allocates so much.
    Result<void> read(std::span<std::byte> bytes) override {
      MOSHPIT_ASSERT(bytes.size() <= file.size() - position);
      std::ranges::copy(file.subspan(position, bytes.size()), bytes.begin());
      position += bytes.size();
      return {};
    }

    ByteView file;
    std::size_t position = 0;
  };
};

}  // namespace moshpit
