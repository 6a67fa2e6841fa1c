#include "app/system/folder_lock.hpp"

#include <fcntl.h>
#include <filesystem>
#include <gtest/gtest.h>
#include <sys/file.h>
#include <unistd.h>

#include "moshpit/checkpoint.hpp"

namespace moshpit {
namespace {

namespace fs = std::filesystem;

class LockedFolder : public testing::Test {
 protected:
  LockedFolder() { fs::remove_all(folder_); }
  ~LockedFolder() override { fs::remove_all(folder_); }

  const std::string folder_ = testing::TempDir() + "moshpit_locked_folder";
};

TEST_F(LockedFolder, OneProcessHasItUntilItEnds) {
  {
    const auto first = FolderLock::take(folder_);
    ASSERT_TRUE(first);
    const auto second = FolderLock::take(folder_);
    ASSERT_FALSE(second);
    EXPECT_EQ(second.error().code(), ErrorCode::invalid_argument);
  }
  EXPECT_TRUE(FolderLock::take(folder_));
}

// Over a network only locks of files reach other machines.
TEST_F(LockedFolder, AFileInItIsWhatIsLocked) {
  ASSERT_TRUE(FolderLock::take(folder_));
  const int other_machine = open((folder_ + "/lock").c_str(), O_RDWR | O_CLOEXEC);
  ASSERT_GE(other_machine, 0);
  ASSERT_EQ(flock(other_machine, LOCK_EX | LOCK_NB), 0);
  EXPECT_FALSE(FolderLock::take(folder_));
  close(other_machine);
}

TEST_F(LockedFolder, CheckpointsLieBesideTheLock) {
  const auto lock = FolderLock::take(folder_);
  Checkpoint checkpoint;
  checkpoint.plan.elements = 1;
  for (checkpoint.step = 1; checkpoint.step < 4; ++checkpoint.step) {
    ASSERT_TRUE(save_checkpoint(folder_, checkpoint, 1));
  }
  const auto newest = load_newest_checkpoint(folder_);
  ASSERT_TRUE(newest);
  EXPECT_EQ(newest->checkpoint.step, 3u);
  EXPECT_TRUE(newest->skipped.empty());
  EXPECT_TRUE(fs::exists(folder_ + "/lock"));
}

}  // namespace
}  // namespace moshpit
