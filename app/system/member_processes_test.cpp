#include "app/system/member_processes.hpp"

#include <filesystem>
#include <gtest/gtest.h>
#include <nlohmann/json.hpp>

namespace moshpit {
namespace {

TEST(MemberProcesses, WhatAKilledProgramLeavesGoesWithIt) {
  std::string folder;
  {
    MemberProcesses members;
    const std::string script =
        R"(touch "$TMPDIR/left" && echo "{\"folder\":\"$TMPDIR\"}" && exec sleep 100)";
    ASSERT_TRUE(members.start_other("sh", {"-c", script}));
    while (folder.empty() && members.somebody_runs()) {
      for (const auto& event : members.read()) folder = event.value("folder", "");
    }
    ASSERT_TRUE(std::filesystem::exists(folder + "/left"));
  }
  EXPECT_FALSE(std::filesystem::exists(folder));
}

TEST(MemberProcesses, NobodyLivesToMissTheFirstOne) {
  const TemporaryFolder folder("moshpit-test");
  ASSERT_TRUE(folder.path());
  const std::string line = *folder.path() + "/line";
  const std::string complaint = *folder.path() + "/complaint";
  {
    MemberProcesses members;
    const auto start = [&members](const std::string& script) {
      EXPECT_TRUE(members.start_other("sh", {"-c", script}));
      while (members.somebody_runs() && members.read().empty()) {
      }
    };
    start("mkfifo " + line + " && exec 3<>" + line + " && echo '{}' && exec sleep 100");
    // Their line ends when the first one does.
    for (int i = 0; i < 8; ++i) {
      start("exec 3<" + line + " && echo '{}' && read -r word <&3; : >" + complaint);
    }
    EXPECT_TRUE(members.somebody_runs());
  }
  EXPECT_FALSE(std::filesystem::exists(complaint));
}

}  // namespace
}  // namespace moshpit
