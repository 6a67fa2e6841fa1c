#include "app/options/typed_values.hpp"

#include <CLI/CLI.hpp>
#include <cstdlib>
#include <fstream>
#include <gtest/gtest.h>
#include <optional>

#include "app/options/settings_file.hpp"

namespace moshpit {
namespace {

TEST(TypedValues, EveryOptionIsReadByItsType) {
  CLI::App program;
  CLI::App* command = program.add_subcommand("run");
  std::optional<std::uint32_t> count;
  std::uint64_t size = 0;
  double real = 0;
  std::string path;
  command->add_option("--count", count)->check(CLI::Range(1, 10'000));
  command->add_option("--size", size)->transform(CLI::AsSizeValue(false));
  command->add_option("--real", real);
  command->add_option("--save", path);
  read_values_as_typed(program);
  ASSERT_EQ(setenv("TYPED_VALUES", "/a", 1), 0);
  program.parse("run --count 010 --size 1.5K --real 1_000.5 --save $TYPED_VALUES/b");
  EXPECT_EQ(count, 10U);
  EXPECT_EQ(size, 1536U);
  EXPECT_EQ(real, 1000.5);
  EXPECT_EQ(path, "/a/b");
  program.parse("run --count 1e4");
  EXPECT_EQ(count, 10'000U);
  for (const char* words : {"run --count 1e5", "run --size=-1", "run --real 0,5"}) {
    EXPECT_THROW(program.parse(words), CLI::ValidationError) << words;
  }
}

TEST(TypedValues, AFileMayComeFromAnyEditor) {
  const std::string file = testing::TempDir() + "typed_values_test.toml";
  std::string utf16 = "\xff\xfe";
  for (const char c : std::string("Min_Peers = 2\r\n")) utf16 += {c, '\0'};
  std::ofstream(file) << utf16;
  EXPECT_EQ(read_settings(file).value().at("min-peers"), "2");
  std::ofstream(file) << "min_peers = 2\nmin-peers = 3\n";
  EXPECT_NE(read_settings(file).error().message().find("set twice"), std::string::npos);
}

}  // namespace
}  // namespace moshpit
