// The entry points for libFuzzer. script/fuzz runs this program.
//
//   fuzz --NAME CORPUS_FOLDER [libFuzzer's options]    adds the seeds to the folder, and fuzzes
//   fuzz --NAME FILE                                   runs one input
#include <iostream>

#include "fuzz/fuzzer.hpp"

namespace {

moshpit::Fuzzer chosen_fuzzer;

}  // namespace

// libFuzzer ignores arguments that begin with two dashes.
// NOLINTNEXTLINE(readability-identifier-naming)
extern "C" int LLVMFuzzerInitialize(const int* count, char*** arguments) {
  for (moshpit::Fuzzer& fuzzer : moshpit::all_fuzzers()) {
    if (*count > 2 && (*arguments)[1] == "--" + fuzzer.name) chosen_fuzzer = std::move(fuzzer);
  }
  if (chosen_fuzzer.parsers.empty()) {
    std::cerr << "Give --NAME and a folder or a file. script/fuzz --help lists the names.\n";
    std::exit(2);
  }
  const std::filesystem::path corpus = (*arguments)[2];
  if (!std::filesystem::is_directory(corpus)) return 0;
  std::size_t number = 0;
  for (const moshpit::Bytes& seed : chosen_fuzzer.seeds()) {
    moshpit::write_bytes(corpus / ("seed-" + std::to_string(number++)), seed);
  }
  return 0;
}

// NOLINTNEXTLINE(readability-identifier-naming)
extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  chosen_fuzzer.run(std::as_bytes(std::span(data, size)));
  return 0;
}
