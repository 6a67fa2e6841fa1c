#include "checkpoint/section_reader.hpp"

#include <algorithm>

#include "base/spill_file.hpp"

namespace moshpit {

std::vector<float> SectionReader::read(std::size_t size) {
  std::vector<float> values(size);
  fill(values);
  return values;
}

std::optional<Values> SectionReader::spill(std::size_t size) {
  constexpr std::size_t longest_piece = std::size_t{1} << 18U;  // it stays in the cache
  std::vector<float> room(longest_piece);
  return SpillFile::write(size, [&](const ValueSink& sink) {
    for (std::size_t at = 0; at < size; at += longest_piece) {
      const auto piece = std::span(room).first(std::min(longest_piece, size - at));
      fill(piece);
      sink(piece);
    }
  });
}

Result<Digest> SectionReader::finish() {
  if (!outcome_) return outcome_.error();
  return digest_.finish();
}

void SectionReader::fill(std::span<float> values) {
  if (outcome_) outcome_ = file_.read(std::as_writable_bytes(values));
  if (outcome_) digest_.add(std::as_bytes(values));
}

}  // namespace moshpit
