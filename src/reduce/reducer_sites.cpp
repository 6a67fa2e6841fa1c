// The part of Reducer that follows the routes of a group with sites.
//
// Routes hold only in ballot 0. A member that promises a higher one drops all means of sites, and
// everybody then contributes to the authors directly. A sender adopts a ballot only after the
// author has promised it, so no contribution is both in a site's mean and beside it (R5).
#include <fmt/format.h>

#include "reduce/chunk_values.hpp"
#include "reduce/mean.hpp"
#include "reduce/reducer.hpp"

namespace moshpit {

std::optional<std::string> Reducer::objection_to_route(std::size_t from,
                                                       const ChunkView& chunk) const {
  const ChunkHeader& header = chunk.header;
  const bool is_site_mean = header.kind == ChunkKind::site_mean;
  if (is_site_mean && plan_.sites.empty()) return "sent the mean of a site, but there are no sites";
  if (!routes_ || header.ballot != Ballot{}) return std::nullopt;
  const bool is_expected =
      header.kind == ChunkKind::result
          ? from == routes_->parent(header.chunk) && header.sender == ballots_.author(header.chunk)
          : routes_->children(header.chunk)[from];
  if (!is_expected) return fmt::format("sent chunk {} past its site's deputy", header.chunk);
  if (!is_site_mean) return std::nullopt;
  const bool is_of_its_site = plan_.sites[from] != plan_.sites[plan_.self] && plan_.owners[from] &&
                              header.contributors.any() &&
                              (header.contributors & ~routes_->site_of(from)).none();
  if (is_of_its_site) return std::nullopt;
  return fmt::format("named contributors to chunk {} that are not in its site", header.chunk);
}

// Whether this member still has a mean to make of the chunk.
bool Reducer::collects(std::size_t chunk) const {
  if (results_.has(chunk)) return false;
  if (source(chunk) == plan_.self) return true;
  return routes_ && routes_->is_deputy(chunk) && !chunks_[chunk].has_site_mean;
}

// Whose frames it needs for that, if they are not lost.
MemberSet Reducer::senders(std::size_t chunk) const {
  return routes_ ? routes_->children(chunk) : MemberSet().set();
}

void Reducer::send_site_mean(std::size_t chunk) {
  ChunkHeader header = header_of(chunk);
  header.kind = ChunkKind::site_mean;
  Chunk& own = chunks_[chunk];
  own.has_site_mean = true;
  own.contributed = source(chunk);
  outboxes_[source(chunk)].site_means.push_back(site_mean(header));
  ++offered_;
}

Frame Reducer::site_mean(ChunkHeader header) {
  const std::size_t chunk = header.chunk;
  const Collection& collection = chunks_[chunk].collection;
  header.contributors = collection.contributors();
  if (header.contributors.none()) header.contributors.set(plan_.self);  // without any weight
  if (packed_) return packed_->site_mean(collection, header);
  const auto all = contributions(chunk);
  header.weight = mean_weight(all);
  if (header.weight == 0) return encode_chunk(header, {});
  std::vector<float> mean(layout_.size(chunk));
  if (!weighted_mean(all, mean, results_.tensors(chunk)) && collection.has(plan_.self)) {
    lose_own(chunk);
    return site_mean(header);
  }
  return encode_chunk(header, mean, contribution_.lost(chunk), results_.tensors(chunk));
}

void Reducer::leave_routes() {
  if (!routes_) return;
  for (std::size_t index = 0; index < chunks_.size(); ++index) {
    Chunk& chunk = chunks_[index];
    if (!routes_->children(index).any() && chunk.contributed == ballots_.author(index)) continue;
    for (const Collection::Entry& entry : std::vector(chunk.collection.entries())) {
      const auto sent = decode_chunk(entry.frame);
      if (!sent || (sent->header.kind != ChunkKind::site_mean && !routes_->is_deputy(index)))
        continue;
      chunk.collection.remove(entry.member);
      --buffered_[entry.member];
    }
    chunk.contributed.reset();
    chunk.in_window = chunk.has_site_mean = false;
  }
  routes_.reset();
  for (Outbox& outbox : outboxes_) {
    outbox.site_means.clear();
    outbox.contributions.clear();
  }
  count_open();
}

}  // namespace moshpit
