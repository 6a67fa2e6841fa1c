#include "app/commands/config_check.hpp"

#include <CLI/CLI.hpp>
#include <filesystem>
#include <gtest/gtest.h>
#include <map>

namespace moshpit {
namespace {

std::string refusal_of_run(const std::string& words) {
  CLI::App command;
  RunOptions options;
  declare_run_options(command, options);
  command.parse(words);
  const auto problem = problem_with_run(options);
  return problem ? problem->message() : "";
}

TEST(ConfigCheck, RefusesWhatRunRefuses) {
  const std::map<std::string, std::string> cases{
      {"--lr -1", "--lr must be"},
      {"--model mpl", "Unknown model"},
      {"--model resnet18 --optimizer adamw", "Unknown optimizer"},
      {"--model albert-base --sequence 513", "--sequence"},
      {"--grid 2x3", "unequal sides"},
      {"--place 99", "not on the grid"},
      {"--shard 8/8", "--shard"},
      {"--mode collective --fragments 2", "no fragments"},
      {"--listen 70000", "port must be"},
      {"--page no..name", "--page"},
      {"--advertise 192.0.2.7", "has no port"},
      {"--advertise :4000", "has no host"},
      {"--outbound-only", "outbound-only"},
      {"--data /no/such", "does not exist"},
      {"--resume /no/such", "does not exist"},
      {"--save /no/such/file", "Cannot write"},
      {"--identity /no/such/key", "key file"},
      {"--checkpoints /dev/null/folder", "--checkpoints"}};
  for (const auto& [words, part] : cases) {
    EXPECT_NE(refusal_of_run(words).find(part), std::string::npos) << words;
  }
}

TEST(ConfigCheck, AcceptsTheRestAndWritesNothing) {
  EXPECT_EQ(refusal_of_run("--mode outer --fragments 4 --listen 4000 --advertise 192.0.2.7"), "");
  const std::string folder = testing::TempDir() + "moshpit_config_check";
  EXPECT_EQ(refusal_of_run("--checkpoints " + folder + "/kept --identity " + folder + "/key"), "");
  EXPECT_FALSE(std::filesystem::exists(folder));
}

}  // namespace
}  // namespace moshpit
