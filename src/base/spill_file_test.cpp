#include "base/spill_file.hpp"

#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <gtest/gtest.h>
#include <numeric>
#include <string>
#include <vector>

namespace moshpit {
namespace {

class SpillFileTest : public testing::Test {
 protected:
  void SetUp() override {
    folder_ = testing::TempDir() + "moshpit-spill-XXXXXX";
    ASSERT_NE(mkdtemp(folder_.data()), nullptr);
    setenv("TMPDIR", folder_.c_str(), 1);
  }
  void TearDown() override {
    setenv("TMPDIR", std::filesystem::path(folder_).parent_path().c_str(), 1);
    std::filesystem::remove_all(folder_);
  }

  const std::string& folder() const { return folder_; }

  // Of the mapping of a file in the folder, in KiB. -1 if there is none.
  long resident() const {
    std::ifstream maps("/proc/self/smaps");
    std::string word;
    while (maps >> word && word.find(std::filesystem::path(folder_).filename()) == word.npos) {
    }
    while (maps >> word && word != "Rss:") {
    }
    long kibibytes = -1;
    maps >> kibibytes;
    return kibibytes;
  }

 private:
  std::string folder_;
};

TEST_F(SpillFileTest, KeepsTheValuesOutOfMemoryAndLeavesNoFile) {
  std::vector<float> all(std::size_t{1} << 18);
  std::iota(all.begin(), all.end(), 0.0F);
  const auto in_two = [&](const ValueSink& sink) {
    sink(std::span(all).first(5));
    sink(std::span(all).subspan(5));
  };
  Values part = SpillFile::write(all.size(), in_two).value_or(Values());
  ASSERT_TRUE(part == Values(all));
  EXPECT_TRUE(std::filesystem::is_empty(folder()));
  EXPECT_EQ(resident(), 1024);
  part = part.part(7, 1);
  EXPECT_TRUE(SpillFile::holds(part));
  SpillFile::unmap(part);
  EXPECT_EQ(resident(), 0);
  EXPECT_EQ(part[0], 7);
  part = {};
  EXPECT_EQ(resident(), -1);
}

TEST_F(SpillFileTest, ValuesInMemoryAreLeftAlone) {
  const Values ones = std::vector<float>(std::size_t{1} << 18, 1);
  EXPECT_FALSE(SpillFile::holds(ones));
  SpillFile::unmap(ones);
  EXPECT_EQ(ones[100'000], 1);
}

TEST_F(SpillFileTest, ThereIsNoneWithoutAFolderOrWithoutRoom) {
  const auto unread = [](const ValueSink&) { ADD_FAILURE(); };
  EXPECT_FALSE(SpillFile::write(std::size_t{1} << 58, unread));
  std::filesystem::remove(folder());
  EXPECT_FALSE(SpillFile::write(1, unread));
}

}  // namespace
}  // namespace moshpit
