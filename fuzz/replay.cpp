// Runs every fuzzer's seeds without libFuzzer, so that any build can check them.
//
//   fuzz_replay FOLDER    FOLDER/NAME/ holds the inputs with which the fuzzer NAME found faults
#include <fstream>
#include <iostream>
#include <iterator>

#include "fuzz/fuzzer.hpp"

namespace moshpit {
namespace {

// Of one seed: so many truncated copies, and as many with a changed byte.
constexpr std::size_t most_variants = 64;

void run_variants(const Parser& parser, const Bytes& seed) {
  for (std::size_t at = 0; at < seed.size(); at += 1 + seed.size() / most_variants) {
    parser.check(to_bytes(ByteView(seed).first(at)));  // a copy, so that ASan knows its end
    Bytes changed = seed;
    changed[at] = ~changed[at];
    parser.check(changed);
  }
}

// A refused seed would leave the fuzzer at the parser's first check.
bool accepts_its_seeds(const Parser& parser) {
  for (const Bytes& seed : parser.seeds) run_variants(parser, seed);
  const bool accepts = !parser.seeds.empty() && std::ranges::all_of(parser.seeds, parser.check);
  if (!accepts) std::cout << parser.name << " has no seed, or refuses one\n";
  return accepts;
}

void run_findings(const Fuzzer& fuzzer, const std::filesystem::path& folder) {
  if (!std::filesystem::exists(folder)) return;
  for (const auto& entry : std::filesystem::directory_iterator(folder)) {
    std::cout << "  " << entry.path().filename().string() << std::endl;
    std::ifstream file(entry.path(), std::ios::binary);
    fuzzer.run(to_bytes(std::string(std::istreambuf_iterator<char>(file), {})));
  }
}

}  // namespace
}  // namespace moshpit

int main(int count, char** arguments) {
  using namespace moshpit;
  if (count != 2 || !std::filesystem::is_directory(arguments[1])) {
    std::cerr << "Give the folder fuzz/seeds.\n";
    return 2;
  }
  bool passed = true;
  for (const Fuzzer& fuzzer : all_fuzzers()) {
    std::cout << fuzzer.name << ": " << fuzzer.parsers.size() << " parsers, "
              << fuzzer.seeds().size() << " seeds" << std::endl;
    for (const Parser& parser : fuzzer.parsers) passed = accepts_its_seeds(parser) && passed;
    run_findings(fuzzer, std::filesystem::path(arguments[1]) / fuzzer.name);
  }
  return passed ? 0 : 1;
}
