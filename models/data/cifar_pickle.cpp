#include "models/data/cifar_pickle.hpp"

#include <algorithm>
#include <array>
#include <cstddef>
#include <utility>

namespace moshpit {
namespace {

constexpr std::size_t row_size = 3072;

enum class Argument : std::uint8_t { skipped, number, bytes, text };

// Opcodes whose argument has `width` bytes, or a length of that width and then so many bytes.
struct OpcodeFamily {
  std::string_view codes;
  std::size_t width;
  Argument argument;
};

// As Python's pickletools module documents them.
constexpr std::array<OpcodeFamily, 12> opcode_families{{
    {"()]}NRabestu\x81\x85\x86\x87\x88\x89\x93\x94", 0, Argument::skipped},
    {"hq\x80", 1, Argument::skipped},
    {"jr", 4, Argument::skipped},
    {"\x95", 8, Argument::skipped},
    {"K", 1, Argument::number},
    {"M", 2, Argument::number},
    {"J", 4, Argument::number},
    {"CU\x8a", 1, Argument::bytes},
    {"BT", 4, Argument::bytes},
    {"\x8e\x96", 8, Argument::bytes},
    {"\x8c", 1, Argument::text},
    {"X", 4, Argument::text},
}};

struct Opcode {
  char code = 0;
  Argument argument = Argument::skipped;
  std::uint64_t number = 0;
  std::string_view bytes = {};
};

// Takes one off the front. Nothing if it is unknown or cut short.
std::optional<Opcode> take_opcode(std::string_view& rest) {
  if (rest.empty()) return std::nullopt;
  Opcode opcode{rest.front()};
  rest.remove_prefix(1);
  if (opcode.code == 'c') {  // a module and a name, a line each
    for (int line = 0; line < 2; ++line) rest.remove_prefix(rest.find('\n') + 1);
    return opcode;
  }
  const auto* family = std::ranges::find_if(opcode_families, [&](const OpcodeFamily& one) {
    return one.codes.find(opcode.code) != std::string_view::npos;
  });
  if (family == opcode_families.end() || rest.size() < family->width) return std::nullopt;
  opcode.argument = family->argument;
  for (std::size_t i = family->width; i-- > 0;) {
    opcode.number = opcode.number << 8 | static_cast<unsigned char>(rest[i]);
  }
  rest.remove_prefix(family->width);
  if (opcode.argument != Argument::bytes && opcode.argument != Argument::text) return opcode;
  if (opcode.number > rest.size()) return std::nullopt;
  opcode.bytes = rest.substr(0, opcode.number);
  rest.remove_prefix(opcode.number);
  return opcode;
}

// With protocol 2, Python 3 writes each byte as the character of that code, in UTF-8.
std::vector<std::uint8_t> pixels_of(const Opcode& opcode) {
  if (opcode.argument == Argument::bytes) return {opcode.bytes.begin(), opcode.bytes.end()};
  std::vector<std::uint8_t> pixels;
  for (const char c : opcode.bytes) {
    const auto byte = static_cast<std::uint8_t>(c);
    if ((byte & 0xc0) != 0x80 || pixels.empty()) {
      pixels.push_back(byte);
    } else {
      pixels.back() = static_cast<std::uint8_t>(pixels.back() << 6 | (byte & 0x3f));
    }
  }
  return pixels;
}

// Collects the values that follow the dict's keys.
class BatchCollector {
 public:
  void add(const Opcode& opcode) {
    constexpr std::array<std::string_view, 6> keys{"data",          "labels",    "fine_labels",
                                                   "coarse_labels", "filenames", "batch_label"};
    if (std::ranges::count(keys, opcode.bytes) > 0) {
      key_ = opcode.bytes;
      in_list_ = false;
    } else if (key_ == "data") {
      add_to_array(opcode);
    } else if (key_ == "labels" || key_ == "fine_labels") {
      in_list_ = in_list_ || opcode.code == ']';
      if (in_list_ && opcode.argument == Argument::number) {
        batch_.labels.push_back(static_cast<std::uint32_t>(opcode.number));
      }
    }
  }

  std::optional<PickledBatch> finish() && {
    const std::size_t rows = batch_.labels.size();
    if (!has_rows_ || rows == 0 || batch_.images.size() != rows * row_size) return std::nullopt;
    if (is_column_major_) {
      const std::vector<std::uint8_t> columns = batch_.images;
      for (std::size_t i = 0; i < columns.size(); ++i) {
        batch_.images[i % rows * row_size + i / rows] = columns[i];
      }
    }
    return std::move(batch_);
  }

 private:
  // NumPy writes the shape, then whether the order is Fortran's, then the bytes. With protocol 5
  // the bytes come first, and "C" or "F" last.
  void add_to_array(const Opcode& opcode) {
    if (opcode.argument == Argument::number && opcode.number == row_size) has_rows_ = true;
    const bool is_boolean = opcode.code == '\x88' || opcode.code == '\x89';
    if (is_boolean && batch_.images.empty()) is_column_major_ = opcode.code == '\x88';
    if (opcode.bytes == "F") is_column_major_ = true;
    if (opcode.bytes.size() >= row_size) batch_.images = pixels_of(opcode);
  }

  PickledBatch batch_;
  std::string_view key_;
  bool in_list_ = false;
  bool has_rows_ = false;
  bool is_column_major_ = false;
};

}  // namespace

std::optional<PickledBatch> unpickle_batch(std::string_view pickle) {
  if (!pickle.starts_with('\x80')) return std::nullopt;
  BatchCollector collector;
  while (!pickle.starts_with('.')) {
    const auto opcode = take_opcode(pickle);
    if (!opcode) return std::nullopt;
    collector.add(*opcode);
  }
  return std::move(collector).finish();
}

}  // namespace moshpit
