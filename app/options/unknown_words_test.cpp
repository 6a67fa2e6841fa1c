#include "app/options/unknown_words.hpp"

#include <CLI/CLI.hpp>
#include <gtest/gtest.h>

namespace moshpit {
namespace {

std::string complaint(const std::vector<std::string>& arguments) {
  CLI::App program("test");
  CLI::App* run = program.add_subcommand("run");
  run->add_option("--lr,--rate")->expected(1);
  run->add_option("--period-seconds")->expected(1);
  program.add_subcommand("join")->add_option("--batch")->expected(1);
  try {
    check_words(program, arguments);
  } catch (const CLI::ValidationError& error) {
    return error.what();
  }
  return "";
}

TEST(UnknownWords, NamesTheOneThatWasMeant) {
  EXPECT_EQ(complaint({"run", "--rat", "0.1"}), "Unknown option --rat. Did you mean --lr?");
  EXPECT_NE(complaint({"run", "--period=1"}).find("--period-seconds"), std::string::npos);
  EXPECT_EQ(complaint({"run", "--colour", "red"}), "Unknown option --colour");
  EXPECT_NE(complaint({"--rate", "1"}), "") << "it belongs to the command";
  EXPECT_EQ(complaint({"rnu", "--rate", "1"}), "Unknown command 'rnu'");
}

TEST(UnknownWords, KnowsWhatOthersCallThem) {
  EXPECT_NE(complaint({"run", "--learning-rate", "0.1"}).find("mean --lr?"), std::string::npos);
  EXPECT_EQ(complaint({"run", "--dir", "a"}), "Unknown option --dir") << "it is not like --lr";
}

TEST(UnknownWords, WhoeverJoinsDoesNotChooseForTheRun) {
  EXPECT_NE(complaint({"join", "--period-seconds=1"}).find("the first peer sets it"),
            std::string::npos);
  EXPECT_EQ(complaint({"join", "--colour", "red"}), "Unknown option --colour");
}

TEST(UnknownWords, MissesAValue) {
  EXPECT_EQ(complaint({"run", "--rate=", "a.toml"}), "Missing value after --rate=");
  EXPECT_EQ(complaint({"run", "--rate", ""}), "Missing value after --rate");
}

TEST(UnknownWords, HasNothingAgainstThoseThatThereAre) {
  EXPECT_EQ(complaint({"run", "--rate=0.1", "--period-seconds", "-1", "a.toml", "-"}), "");
  EXPECT_EQ(complaint({"run", "--help"}), "");
}

}  // namespace
}  // namespace moshpit
