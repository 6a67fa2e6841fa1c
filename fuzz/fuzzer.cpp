#include "fuzz/fuzzer.hpp"

#include <fstream>

namespace moshpit {

bool Fuzzer::run(ByteView input) const {
  FuzzInput in(input);
  const std::size_t chosen = in.byte();
  return chosen < parsers.size() && parsers[chosen].check(in.rest());
}

std::vector<Bytes> Fuzzer::seeds() const {
  std::vector<Bytes> inputs;
  for (std::size_t i = 0; i < parsers.size(); ++i) {
    const Bytes choice{static_cast<std::byte>(i)};
    for (const Bytes& seed : parsers[i].seeds) inputs.push_back(joined({choice, seed}));
  }
  return inputs;
}

std::vector<Fuzzer> all_fuzzers() {
  Parsers link = record_parsers();
  for (Parser& parser : frame_parsers()) link.push_back(std::move(parser));
  return {{"link", link},
          {"text", text_parsers()},
          {"checkpoints", checkpoint_parsers()},
          {"datasets", dataset_parsers()},
          {"messages", message_parsers()}};
}

Bytes byte_list(std::initializer_list<std::uint8_t> values) {
  return to_bytes(std::as_bytes(std::span(values)));
}

Bytes joined(std::initializer_list<ByteView> parts) {
  Bytes all;
  for (const ByteView part : parts) append(all, part);
  return all;
}

Bytes with_length(ByteView field) {
  Bytes out;
  append_little_endian(out, static_cast<std::uint16_t>(field.size()));
  append(out, field);
  return out;
}

void write_bytes(const std::filesystem::path& file, ByteView bytes) {
  std::ofstream stream(file, std::ios::binary);
  stream << as_text(bytes) << std::flush;
  MOSHPIT_ASSERT(stream.good());
}

}  // namespace moshpit
