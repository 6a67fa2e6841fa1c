#include "fleet/upload.hpp"

#include <algorithm>
#include <cmath>
#include <utility>

#include "base/codec_traits.hpp"
#include "fleet/part_writer.hpp"

namespace moshpit {
namespace {

// Their median is not spoilt by one slow receiver.
constexpr std::size_t receipts_wanted = 3;

}  // namespace

Upload::Upload(std::uint64_t step, StepVectors vectors, double share, std::size_t first)
    : step_(step), vectors_(std::move(vectors)) {
  std::vector<PackedChunk>& chunks = vectors_.change.chunks;
  if (chunks.empty()) return;
  const auto all = static_cast<double>(chunks.size());
  const auto sent = static_cast<std::size_t>(std::ceil(share * all));
  bits_ = bits_per_value(chunks[0].codec) * static_cast<double>(sent) / all;
  next_first_ = (first + sent) % chunks.size();
  for (std::size_t i = sent; i < chunks.size(); ++i) chunks[(first + i) % chunks.size()].bytes = {};
}

void Upload::send(const Lineup& lineup, const StepValues* values, std::size_t part_size,
                  Letters& out) {
  const std::size_t members = lineup.members().size();
  const bool is_first = sent_to_.empty();
  sent_to_.resize(values != nullptr ? values->chunks() : vectors_.change.chunks.size());
  std::vector<std::vector<std::uint32_t>> by_owner(members);
  for (std::uint32_t chunk = 0; chunk < sent_to_.size(); ++chunk)
    by_owner[owner_of(lineup.call(), chunk)].push_back(chunk);
  std::vector<std::size_t> last_letters;
  // Each step begins at another owner, so that no link is always last.
  for (std::size_t i = 0; i < members; ++i) {
    const auto owner = static_cast<std::uint16_t>((lineup.self() + step_ + i) % members);
    if (owner == lineup.self() || by_owner[owner].empty() || !lineup.children(owner).empty())
      continue;
    const std::uint16_t parent = lineup.parent(lineup.self(), owner);
    const PeerId& to = lineup.members()[parent].id;
    PartWriter writer(out, {to}, {step_}, part_size);
    bool has_values = false;
    for (const std::uint32_t chunk : by_owner[owner]) {
      if (std::exchange(sent_to_[chunk], to) == to) continue;
      const PackedChunk own =
          values != nullptr ? values->own(chunk, vectors_) : vectors_.change.chunks[chunk];
      has_values = has_values || !own.bytes.empty();
      writer.add(chunk, {own});
    }
    if (is_first && has_values && !lineup.is_in_own_site(parent))
      last_letters.push_back(out.size() - 1);
  }
  std::ranges::reverse(last_letters);
  Letters first;
  for (const std::size_t letter : last_letters) {
    begin_timing(out[letter].to[0], first);
    std::get<StepPart>(out[letter].message).wants_receipt = is_timed_by(out[letter].to[0]);
  }
  out.insert(out.begin(), first.begin(), first.end());
}

// The receiver takes the time, because its answer would queue behind its own upload.
void Upload::begin_timing(const PeerId& peer, Letters& out) {
  if (timed_.size() + deliveries_.size() < receipts_wanted && timed_.insert(peer).second)
    out.push_back({{peer}, Signal{Signal::Kind::uploads, step_}});
}

void Upload::receipt_came(const PeerId& from, Duration took) {
  if (timed_.erase(from) > 0) deliveries_.push_back(took);
  std::ranges::sort(deliveries_);
}

std::optional<double> Upload::seconds_a_bit() const {
  constexpr Duration shortest = std::chrono::microseconds(10);  // because 0 means unknown
  if (deliveries_.empty() || deliveries_.size() < timed_.size()) return std::nullopt;
  return seconds(std::max(shortest, deliveries_[(deliveries_.size() + timed_.size() - 1) / 2])) /
         bits_;
}

}  // namespace moshpit
