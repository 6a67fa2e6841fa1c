#include "app/system/write_file.hpp"

#include <filesystem>
#include <fstream>
#include <gtest/gtest.h>
#include <iterator>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <thread>
#include <unistd.h>

namespace {

std::filesystem::path last_synced;

}  // namespace

// In place of the system's own, which it calls.
extern "C" int fsync(int descriptor) {
  last_synced = std::filesystem::read_symlink("/proc/self/fd/" + std::to_string(descriptor));
  return static_cast<int>(syscall(SYS_fsync, descriptor));
}

namespace moshpit {
namespace {

namespace fs = std::filesystem;

class WriteFile : public testing::Test {
 protected:
  WriteFile() { fs::create_directories(folder_); }
  ~WriteFile() override { fs::remove_all(folder_); }

  std::string path(const char* name) const { return (folder_ / name).string(); }
  static std::string content(const std::string& file) {
    std::ifstream stream(file);
    return {std::istreambuf_iterator<char>(stream), {}};
  }

  const fs::path folder_ = fs::path(testing::TempDir()) / "write_file_test";
};

TEST_F(WriteFile, ReplacesAFileAndLeavesNothingElse) {
  ASSERT_TRUE(can_write_file(path("new")));
  EXPECT_TRUE(fs::is_empty(folder_));
  EXPECT_TRUE(write_file(path("new"), "one"));
  EXPECT_TRUE(write_file(path("new"), "two"));
  EXPECT_EQ(content(path("new")), "two");
  EXPECT_EQ(std::distance(fs::directory_iterator(folder_), {}), 1);
}

TEST_F(WriteFile, IsOnTheDiskBeforeItTakesThePlaceOfWhatWasThere) {
  ASSERT_TRUE(write_file(path("old"), "bytes"));
  EXPECT_EQ(last_synced.filename(), "old.part");
}

TEST_F(WriteFile, ALinkStaysOne) {
  ASSERT_TRUE(write_file(path("target"), "old"));
  fs::create_symlink("target", path("link"));
  ASSERT_TRUE(write_file(path("link"), "new"));
  EXPECT_TRUE(fs::is_symlink(path("link")));
  EXPECT_EQ(content(path("target")), "new");
}

TEST_F(WriteFile, ALinkToWhatIsNotThereYetLeadsToIt) {
  fs::create_symlink("target", path("link"));
  ASSERT_TRUE(can_write_file(path("link")));
  ASSERT_TRUE(write_file(path("link"), "new"));
  EXPECT_TRUE(fs::is_symlink(path("link")));
  EXPECT_EQ(content(path("target")), "new");
}

TEST_F(WriteFile, APipeIsNotOpenedBeforeThereAreBytes) {
  ASSERT_EQ(mkfifo(path("pipe").c_str(), 0600), 0);
  EXPECT_TRUE(can_write_file(path("pipe")));  // without anybody who reads
  std::string read;
  std::jthread reader([&] { read = content(path("pipe")); });
  EXPECT_TRUE(write_file(path("pipe"), "bytes"));
  reader.join();
  EXPECT_EQ(read, "bytes");
}

TEST_F(WriteFile, APipeWithoutANameGetsTheBytes) {
  int ends[2];
  ASSERT_EQ(pipe(ends), 0);
  EXPECT_TRUE(write_file("/dev/fd/" + std::to_string(ends[1]), "bytes"));
  char read[5]{};
  EXPECT_EQ(::read(ends[0], read, sizeof(read)), 5);
  for (const int end : ends) close(end);
}

TEST_F(WriteFile, ADeviceStaysOne) {
  ASSERT_TRUE(can_write_file("/dev/null"));
  ASSERT_TRUE(write_file("/dev/null", "bytes"));
  EXPECT_TRUE(fs::is_character_file("/dev/null"));
}

TEST_F(WriteFile, WhereThereIsNoFolderOrNothingElseNothingCanBeWritten) {
  EXPECT_FALSE(can_write_file(folder_.string()));
  EXPECT_FALSE(can_write_file(path("nowhere/file")));
  EXPECT_FALSE(write_file(path("nowhere/file"), "bytes"));
}

}  // namespace
}  // namespace moshpit
