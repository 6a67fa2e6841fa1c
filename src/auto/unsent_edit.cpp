#include "auto/unsent_edit.hpp"

#include <algorithm>
#include <iterator>
#include <utility>

namespace moshpit {
namespace {

bool has_chunk(const Packed& packed, std::size_t index) {
  return index < packed.chunks.size() && !packed.chunks[index].bytes.empty();
}

bool add_unless_empty(std::vector<Packed>& all, Packed one) {
  const auto has_bytes = [](const PackedChunk& chunk) { return !chunk.bytes.empty(); };
  if (std::ranges::none_of(one.chunks, has_bytes)) return false;
  all.push_back(std::move(one));
  return true;
}

}  // namespace

void UnsentEdit::happened(std::size_t chunks) {
  is_unsent_.assign(chunks, true);
  is_under_way_ = false;
  std::ranges::move(arrived_, std::back_inserter(skipped_));
  arrived_.clear();
}

bool UnsentEdit::step_ended(const Packed& taken, const Packed& edit) {
  is_unsent_.resize(std::max(is_unsent_.size(), edit.chunks.size()));
  for (std::size_t i = 0; i < is_unsent_.size(); ++i) {
    if (is_under_way_ && has_chunk(taken, i)) is_unsent_[i] = false;
  }
  is_under_way_ = false;
  Packed skipped = edit;
  Packed rest = edit;
  for (std::size_t i = 0; i < edit.chunks.size(); ++i)
    (is_unsent_[i] ? rest : skipped).chunks[i] = {};
  add_unless_empty(arrived_, std::move(rest));
  return add_unless_empty(skipped_, std::move(skipped));
}

void UnsentEdit::pass_ended() {
  skipped_.clear();
  arrived_.clear();
}

}  // namespace moshpit
