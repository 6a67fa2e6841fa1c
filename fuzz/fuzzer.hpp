// What the fuzzers share. A fuzzer is a list of parsers, and the first byte of an input chooses
// one. Add a parser at the end of its list, so that the inputs in seeds/ keep their meaning.
// One thread.
#pragma once

#include <algorithm>
#include <cstdint>
#include <filesystem>
#include <functional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/assert.hpp"
#include "base/bytes.hpp"

namespace moshpit {

struct Parser {
  std::string name;
  // Returns whether the input was accepted, and asserts what must hold for any input.
  std::function<bool(ByteView)> check;
  std::vector<Bytes> seeds;  // all of them must be accepted
};

using Parsers = std::vector<Parser>;

Parsers record_parsers();
Parsers frame_parsers();
Parsers text_parsers();
Parsers checkpoint_parsers();
Parsers dataset_parsers();
Parsers message_parsers();

struct Fuzzer {
  std::string name;
  Parsers parsers;

  bool run(ByteView input) const;
  // With the byte that chooses the parser.
  std::vector<Bytes> seeds() const;
};

std::vector<Fuzzer> all_fuzzers();

// Takes choices and fields off the front of an input. Beyond its end, numbers are 0.
class FuzzInput {
 public:
  explicit FuzzInput(ByteView bytes) : rest_(bytes) {}

  ByteView take(std::size_t most) {
    const std::size_t size = std::min(most, rest_.size());
    return std::exchange(rest_, rest_.subspan(size)).first(size);
  }
  std::size_t byte() { return rest_.empty() ? 0 : std::to_integer<std::size_t>(take(1)[0]); }
  std::size_t two_bytes() {
    const std::size_t low = byte();
    return low | byte() << 8;
  }
  // What with_length() wrote.
  ByteView field() { return take(two_bytes()); }
  ByteView rest() const { return rest_; }

 private:
  ByteView rest_;
};

Bytes byte_list(std::initializer_list<std::uint8_t> values);
Bytes joined(std::initializer_list<ByteView> parts);
Bytes with_length(ByteView field);
void write_bytes(const std::filesystem::path& file, ByteView bytes);

}  // namespace moshpit
