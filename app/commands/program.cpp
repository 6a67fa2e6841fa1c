#include "app/commands/program.hpp"

#include <CLI/CLI.hpp>
#include <algorithm>
#include <cstdio>
#include <exception>
#include <fcntl.h>
#include <sys/resource.h>
#include <unistd.h>
#include <utility>

#include "app/options/help.hpp"
#include "app/options/unknown_words.hpp"

namespace moshpit {
namespace {

// The exit code for what the program does not understand, whatever it is (output.hpp).
constexpr int wrong_words = 2;

// A file takes the lowest descriptor that is free. Where standard output is closed that would be
// its own, and what the program says would go into the file: a private key, for one.
void occupy_standard_streams() {
  int descriptor = 0;
  while (descriptor >= 0 && descriptor <= STDERR_FILENO) descriptor = open("/dev/null", O_RDWR);
  close(descriptor);
}

// Each link takes a descriptor. Systems begin with 1,024 and allow a process more if it asks.
void allow_many_links() {
  rlimit limit{};
  if (getrlimit(RLIMIT_NOFILE, &limit) != 0) return;
  limit.rlim_cur = limit.rlim_max;
  setrlimit(RLIMIT_NOFILE, &limit);
}

// CLI11 reports a wrong number of values in its own notation, after the option's name.
std::string in_plain_words(const CLI::Error& error) {
  std::string text = error.what();
  if (dynamic_cast<const CLI::ArgumentMismatch*>(&error) == nullptr) return text;
  const std::string option = text.substr(0, text.find(':'));
  if (text.ends_with(" missing")) return "Missing value after " + option;
  return text.find("At Most 1 ") == std::string::npos ? text : option + " is given more than once";
}

}  // namespace

int run_program(CLI::App& program, Layers& layers, std::vector<std::string> given,
                const int& exit_code) {
  occupy_standard_streams();
  allow_many_links();
  program.set_version_flag("--version", program.get_name() + " " MOSHPIT_VERSION);
  program.require_subcommand(1);
  format_help(program);
  program.failure_message([&layers](const CLI::App*, const CLI::Error& error) {
    const std::string sentence = layers.with_source(in_plain_words(error));
    const bool is_complete = sentence.ends_with('.') || sentence.ends_with('?');
    return sentence + (is_complete ? "\n" : ". Run with --help for usage.\n");
  });
  try {
    if (!given.empty() && given.front() == "help") given.front() = "--help";  // is tried first
    auto arguments = layers.arguments(program, std::move(given));
    for (const std::string& variable : layers.ignored()) {
      std::fprintf(stderr,
                   "moshpit: ignoring the environment variable %s, which matches no option\n",
                   variable.c_str());
    }
    check_words(program, arguments);
    std::ranges::reverse(arguments);  // as CLI11 wants them
    program.parse(std::move(arguments));
  } catch (const CLI::ParseError& error) {
    return program.exit(error) == 0 ? 0 : wrong_words;
  } catch (const std::exception& error) {  // of a library: this program throws nothing
    std::fprintf(stderr, "moshpit: %s\n", error.what());
    return 1;
  }
  const bool all_written = std::fflush(stdout) == 0 && std::ferror(stdout) == 0;
  if (exit_code != 0 || all_written) return exit_code;
  std::fputs("moshpit: cannot write all of the output. Check the free disk space.\n", stderr);
  return 1;
}

}  // namespace moshpit
