#include "moshpit/typed_path.hpp"

#include <cstdlib>
#include <filesystem>
#include <gtest/gtest.h>
#include <pwd.h>

namespace moshpit {
namespace {

// Runs in an empty folder, with a home folder inside it.
class TypedPath : public testing::Test {
 protected:
  TypedPath() {
    std::filesystem::create_directories(folder_);
    std::filesystem::current_path(folder_);
    setenv("HOME", "home", 1);
  }
  ~TypedPath() override {
    setenv("HOME", home_.c_str(), 1);
    std::filesystem::current_path(before_);
    std::filesystem::remove_all(folder_);
  }

 private:
  std::string home_ = std::getenv("HOME") != nullptr ? std::getenv("HOME") : "";
  std::filesystem::path before_ = std::filesystem::current_path();
  std::string folder_ = testing::TempDir() + "moshpit_typed_path_" +
                        testing::UnitTest::GetInstance()->current_test_info()->name();
};

TEST_F(TypedPath, IsExpandedAsByAShell) {
  EXPECT_EQ(typed_path("~").value(), "home");
  EXPECT_EQ(typed_path("~/a").value(), "home/a");
  EXPECT_EQ(typed_path("/a/$HOME/${HOME}1").value(), "/a/home/home1");
  const passwd* root = getpwuid(0);
  EXPECT_EQ(typed_path("~" + std::string(root->pw_name)).value(), root->pw_dir);
  for (const char* text : {"", "a/~/b", "./~/a", "~draft 1", "a$", "$1", "a$not_set", "${a"}) {
    EXPECT_EQ(typed_path(text).value(), text);
  }
}

TEST_F(TypedPath, IsRefusedIfItCannotBeExpanded) {
  for (const char* text : {"$NOT_SET/a", "a-${NOT_SET}", "a-$NOT_SET", "$not_set/a", "${not}a"}) {
    EXPECT_FALSE(typed_path(text).ok()) << text;
  }
  EXPECT_FALSE(typed_path("~no such user/a").ok());
  unsetenv("HOME");
  EXPECT_NE(typed_path("~/a").error().message().find("HOME is not set"), std::string::npos);
}

TEST_F(TypedPath, IsNoUrl) {
  std::filesystem::create_directories("s3:/bucket");
  setenv("HOME", "gs://bucket", 1);
  for (const char* text : {"s3://bucket", "s3:/bucket", "$HOME/job"}) {
    EXPECT_FALSE(typed_path(text).ok()) << text;
  }
  for (const char* text : {"./s3://bucket", "a/b://c", "c:/runs", "run:1/a", "runs"}) {
    EXPECT_TRUE(typed_path(text).ok()) << text;
  }
}

TEST_F(TypedPath, FindsWhatIsStoredUnderTheLiteralName) {
  std::filesystem::create_directories("~/a");
  EXPECT_EQ(typed_path("~/a").value(), "~/a");
  EXPECT_EQ(typed_path("~/b").value(), "home/b");
  std::filesystem::create_directories("home/a");
  EXPECT_EQ(typed_path("~/a").value(), "home/a");
}

}  // namespace
}  // namespace moshpit
