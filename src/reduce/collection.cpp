#include "reduce/collection.hpp"

#include <algorithm>
#include <utility>

#include "base/spare_memory.hpp"

namespace moshpit {

WeightedChunk term_of(const ChunkView& chunk) {
  const ChunkHeader& header = chunk.header;
  const std::size_t count = header.kind == ChunkKind::site_mean ? header.contributors.count() : 1;
  return {header.codec, chunk.values, header.weight * static_cast<double>(count)};
}

MemberSet Collection::contributors() const {
  MemberSet all;
  for (const Entry& entry : entries_) {
    const auto chunk = decode_chunk(entry.frame);
    const bool is_mean = chunk && chunk->header.kind == ChunkKind::site_mean;
    all |= is_mean ? chunk->header.contributors : MemberSet().set(entry.member);
  }
  return all;
}

bool Collection::add(std::size_t member, Bytes frame) {
  if (has(member)) return false;
  const auto place = std::find_if(entries_.begin(), entries_.end(),
                                  [&](const Entry& entry) { return entry.member > member; });
  entries_.insert(place, Entry{member, std::move(frame)});
  members_.set(member);
  return true;
}

void Collection::remove(std::size_t member) {
  std::erase_if(entries_, [&](const Entry& entry) { return entry.member == member; });
  members_.reset(member);
}

void Collection::clear() {
  for (Entry& entry : entries_) give_memory(std::move(entry.frame));
  *this = Collection();
}

}  // namespace moshpit
