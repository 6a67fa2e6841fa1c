#include "app/training/learners.hpp"

#include <filesystem>
#include <fstream>
#include <gtest/gtest.h>
#include <string>

#include "models/data/test_picture.hpp"

namespace moshpit {
namespace {

namespace fs = std::filesystem;

class Learners : public testing::Test {
 protected:
  Learners() {
    const auto* test = testing::UnitTest::GetInstance()->current_test_info();
    folder_ = fs::path(testing::TempDir()) / ("moshpit_learners_" + std::string(test->name()));
    fs::remove_all(folder_);
    for (const char* picture : {"train/cat/1.png", "train/dog/1.png", "val/cat/1.png"}) {
      fs::create_directories((folder_ / picture).parent_path());
      std::ofstream(folder_ / picture, std::ios::binary) << grey_pixel;
    }
  }
  ~Learners() override { fs::remove_all(folder_); }

  fs::path folder_;
};

TEST_F(Learners, WhoLacksPicturesOfAClassHasItsFolder) {
  RunSettings settings;
  settings.hidden = 1;
  const OwnData data{.folder = folder_.string(), .shard = "0/1", .pieces = ""};
  const std::string model = make_learner(settings, data).value()->name();
  fs::remove_all(folder_ / "train/dog");
  const auto refused = make_learner_for(model, settings, data, "");
  ASSERT_FALSE(refused.ok());
  EXPECT_NE(refused.error().message().find("same class folders, which may be empty"),
            std::string::npos);
  fs::create_directory(folder_ / "train/dog");
  EXPECT_TRUE(make_learner_for(model, settings, data, "").ok());
}

TEST_F(Learners, WhatIsNoFolderOfImagesIsCalledWhatItIs) {
  const auto complaint = [](const fs::path& data) {
    return make_learner(RunSettings(), {data.string(), "0/1", ""}).error().message();
  };
  EXPECT_NE(complaint(folder_ / "nowhere").find("does not exist"), std::string::npos);
  const fs::path books = folder_ / "books";
  fs::create_directory(books);
  EXPECT_NE(complaint(books).find("train-images"), std::string::npos);
  std::ofstream(books / "one.txt") << "A text.";
  EXPECT_NE(complaint(books).find("albert-tiny"), std::string::npos);
  EXPECT_NE(complaint(books / "one.txt").find("albert-tiny"), std::string::npos);
  fs::create_symlink("circle", folder_ / "circle");  // closed to root, too
  EXPECT_NE(complaint(folder_ / "circle").find("cannot be read"), std::string::npos);
}

}  // namespace
}  // namespace moshpit
