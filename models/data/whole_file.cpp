#include "models/data/whole_file.hpp"

#include <fstream>

namespace moshpit {

std::optional<std::string> whole_file(const std::filesystem::path& path) {
  constexpr std::size_t read_at_once = 64 * 1024;
  std::ifstream stream(path, std::ios::binary);
  std::string content;
  while (stream) {
    const std::size_t have = content.size();
    content.resize(have + read_at_once);
    stream.read(content.data() + have, read_at_once);
    content.resize(have + static_cast<std::size_t>(stream.gcount()));
  }
  if (!stream.eof()) return std::nullopt;
  return content;
}

}  // namespace moshpit
