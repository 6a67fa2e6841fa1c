#include "fleet/exchange.hpp"

#include <algorithm>
#include <map>
#include <numeric>
#include <utility>

#include "fleet/part_writer.hpp"

namespace moshpit {
namespace {

// The leader holds all sealed results. If it has died, a few others have them or nobody does.
constexpr std::size_t most_asked_for_results = 4;
// Contributions that are summed without a pause: a few milliseconds of work.
constexpr std::size_t terms_at_once = 256;

}  // namespace

Exchange::Exchange(Lineup lineup, StepValues values, std::optional<Upload> upload, Lags& lags,
                   std::size_t part_size, Time now)
    : lineup_(std::move(lineup)),
      values_(std::move(values)),
      upload_(std::move(upload)),
      part_size_(part_size),
      began_(now),
      last_result_(now),
      slices_(lineup_.call().attendees),
      owners_(lags.of_results, now, lineup_.call().slack, 2 * Stragglers::usual_timeout),
      results_(values_.chunks()),
      is_settled_(values_.chunks()),
      missing_(values_.chunks()) {
  for (std::uint32_t chunk = 0; chunk < results_.size(); ++chunk) {
    Slice& slice = slices_[owner(chunk)];
    slice.chunks.push_back(chunk);
    if (slice.missing++ > 0) continue;
    slice.children = lineup_.children(owner(chunk));
    owners_.expect(owner(chunk), !lineup_.is_in_own_site(owner(chunk)));
  }
  if (!upload_) return;
  values_.make_room_for(slices_[lineup_.self()].chunks);
  upload_->send(lineup_, &values_, part_size_, letters_);
  as_owner_ = collector_for(true, lags.of_contributions);
  as_deputy_ = collector_for(false, lags.of_site);
  for (std::uint32_t chunk = 0; chunk < results_.size(); ++chunk) {
    Collector* const collector = collector_of(chunk);
    if (collector == nullptr) continue;
    const PackedChunk own = values_.own(chunk, upload_->vectors());
    collector->add(lineup_.self(), chunk, values_.contribution(lineup_.self(), chunk, own), now);
  }
  upload_->drop_vectors();
}

std::optional<Collector> Exchange::collector_for(bool is_owner, RecentLags& lags) {
  std::vector<std::uint32_t> chunks;
  MemberSet senders = MemberSet().set(lineup_.self());
  for (std::size_t i = 0; i < slices_.size(); ++i) {
    if (is_owner != (i == lineup_.self()) || (!is_owner && slices_[i].children.empty())) continue;
    chunks.insert(chunks.end(), slices_[i].chunks.begin(), slices_[i].chunks.end());
    for (const std::uint16_t child : slices_[i].children) {
      if (child < slices_.size()) senders.set(child);
    }
  }
  if (chunks.empty()) return std::nullopt;
  std::ranges::sort(chunks);
  Stragglers stragglers(lags, began_, lineup_.call().slack);
  if (lineup_.members().size() > group_size_limit) stragglers.hurry_in(lineup_.call().step);
  for (std::uint32_t i = 0; i < slices_.size(); ++i) {
    if (senders[i])
      stragglers.expect(i, is_owner ? !lineup_.is_in_own_site(i) : i != lineup_.self());
  }
  return Collector(chunks, senders, std::move(stragglers));
}

Collector* Exchange::collector_of(std::size_t chunk) {
  if (owner(chunk) == lineup_.self()) return as_owner_ ? &*as_owner_ : nullptr;
  return as_deputy_ && !slices_[owner(chunk)].children.empty() ? &*as_deputy_ : nullptr;
}

std::vector<std::uint16_t> Exchange::partners() const {
  std::vector<std::uint16_t> all;
  for (std::size_t i = 0; i < slices_.size(); ++i) {
    if (slices_[i].chunks.empty()) continue;
    if (i != lineup_.self())
      all.push_back(lineup_.parent(lineup_.self(), static_cast<std::uint16_t>(i)));
    all.insert(all.end(), slices_[i].children.begin(), slices_[i].children.end());
  }
  return all;
}

// --- what arrives ---

void Exchange::hear(const PeerId& from, const StepPart& part, Time now) {
  const auto member = lineup_.members().find(from);
  const bool is_of_this_call =
      part.kind == StepPart::Kind::contribution || part.call == lineup_.call().id;
  if (!member || !is_of_this_call || refused_.contains(from)) return;
  const auto is_sound = [&](const StepPart::Chunk& chunk) {
    return values_.is_sound(chunk.index, {part.codec, chunk.values});
  };
  if (!std::ranges::all_of(part.chunks, is_sound) || (part.contributors >> slices_.size()).any()) {
    refused_.insert(from);
    return excuse(from, now);
  }
  if (part.kind == StepPart::Kind::result) return take_results(*member, part, now);
  if (*member < slices_.size()) take_contributions(*member, part, now);
}

// A contribution that left before the call may have taken a route that holds no longer.
void Exchange::take_contributions(std::uint16_t from, const StepPart& part, Time now) {
  const bool is_mean = part.kind == StepPart::Kind::site_mean;
  if (is_mean != lineup_.sends_site_means(from)) return;
  const MemberSet contributors = is_mean ? part.contributors & lineup_.site_of(from) : MemberSet();
  owners_.progress(now);
  for (const auto& [chunk, bytes] : part.chunks) {
    Collector* const collector = collector_of(chunk);
    if (collector == nullptr) continue;
    ChunkTerm term = is_mean
                         ? ChunkTerm{{part.codec, bytes},
                                     std::min(part.weight, values_.weight_of(contributors, chunk)),
                                     contributors}
                         : values_.contribution(from, chunk, {part.codec, bytes});
    collector->add(from, chunk, std::move(term), now);
  }
}

void Exchange::take_results(std::uint16_t from, const StepPart& part, Time now) {
  const bool was_asked = std::ranges::count(asked_, lineup_.members()[from].id) > 0;
  if (was_asked && asks_again_ > now)
    asks_again_ = now + Stragglers::usual_timeout + until_last_result();
  std::vector<std::uint32_t> taken;
  for (const auto& [chunk, bytes] : part.chunks) {
    if (!was_asked && from != lineup_.parent(lineup_.self(), owner(chunk))) continue;
    if (is_settled_[chunk]) {
      owners_.came(owner(chunk), now);  // too late
    } else {
      keep(chunk, {{part.codec, bytes}, part.weight, part.contributors}, now);
      taken.push_back(chunk);
    }
  }
  pass_on(taken);
}

void Exchange::keep(std::uint32_t chunk, ChunkTerm result, Time now) {
  results_[chunk] = std::move(result);
  is_settled_[chunk] = true;
  --missing_;
  last_result_ = now;
  if (--slices_[owner(chunk)].missing == 0 && asked_.empty()) owners_.came(owner(chunk), now);
  owners_.progress(now);
}

void Exchange::pass_on(std::span<const std::uint32_t> chunks) {
  std::optional<PartWriter> writer;
  for (std::size_t i = 0; i < chunks.size(); ++i) {
    if (i == 0 || owner(chunks[i]) != owner(chunks[i - 1])) {
      std::vector<PeerId> to;
      for (const std::uint16_t child : slices_[owner(chunks[i])].children)
        to.push_back(lineup_.members()[child].id);
      writer.emplace(letters_, std::move(to), head(StepPart::Kind::result), part_size_);
    }
    writer->add(chunks[i], results_[chunks[i]]);
  }
}

void Exchange::excuse(const PeerId& peer, Time now) {
  const auto member = lineup_.members().find(peer);
  if (is_over() || !member) return;
  excused_.insert(peer);
  if (!asked_.empty() && asked_.back() == peer) asks_again_ = Time::min();
  const bool attends = *member < slices_.size();
  if (attends && as_owner_) as_owner_->excuse(*member, now);
  if (attends && as_deputy_) as_deputy_->excuse(*member, now);
  for (std::uint32_t i = 0; i < slices_.size(); ++i) {
    if (i == *member || lineup_.parent(lineup_.self(), static_cast<std::uint16_t>(i)) == *member)
      owners_.excuse(i, now);
  }
}

void Exchange::progress(std::uint16_t member, Time at) {
  if (as_owner_) as_owner_->progress(member, at);
  if (!owners_.awaits(member)) return;
  if (!seal_) owners_.progress(at);
  if (slices_[member].missing > 0) source_heard_ = std::max(source_heard_, at);
}

// --- means ---

void Exchange::work(Time now) {
  if (as_deputy_) make_site_means();
  if (as_owner_) make_results(now);
}

void Exchange::make_results(Time now) {
  std::vector<std::uint32_t> made;
  for (std::size_t terms = 0; terms < terms_at_once;) {
    const auto ready = as_owner_->take_ready();
    if (!ready) break;
    terms += ready->terms.size() + 1;
    keep(ready->chunk, values_.mean(ready->chunk, ready->terms, std::nullopt), now);
    made.push_back(ready->chunk);
  }
  pass_on(made);
}

void Exchange::make_site_means() {
  std::map<std::uint16_t, PartWriter> writers;
  for (std::size_t terms = 0; terms < terms_at_once;) {
    const auto ready = as_deputy_->take_ready();
    if (!ready) break;
    terms += ready->terms.size() + 1;
    const std::uint16_t to = owner(ready->chunk);
    const PeerId& peer = lineup_.members()[to].id;
    if (slices_[to].means_made == 0) upload_->begin_timing(peer, letters_);
    PartWriter& writer = writers
                             .try_emplace(to, letters_, std::vector{peer},
                                          head(StepPart::Kind::site_mean), part_size_)
                             .first->second;
    writer.add(ready->chunk, values_.mean(ready->chunk, ready->terms, lineup_.self()));
    if (++slices_[to].means_made == slices_[to].chunks.size())
      writer.latest().wants_receipt = upload_->is_timed_by(peer);
  }
}

// --- the seal ---

std::optional<Seal> Exchange::seal_if_due(Time now) const {
  if (seal_ || has_failed_ || !leads() || !owners_.is_over(now)) return std::nullopt;
  Seal seal = empty_seal();
  std::erase_if(seal.left_out, [this](std::uint32_t chunk) { return is_settled_[chunk]; });
  return seal;
}

Seal Exchange::empty_seal() const {
  Seal seal{lineup_.call().step, lineup_.call().id, std::vector<std::uint32_t>(results_.size())};
  std::iota(seal.left_out.begin(), seal.left_out.end(), 0);
  return seal;
}

void Exchange::hear(const Seal& seal) {
  if (seal_ || has_failed_ || seal.call != lineup_.call().id) return;
  seal_ = seal;
  if (as_owner_) as_owner_->close();
  if (as_deputy_) as_deputy_->close();
  for (const std::uint32_t chunk : seal.left_out) {
    if (chunk >= results_.size()) continue;
    results_[chunk] = {};
    if (!is_settled_[chunk]) --missing_;
    is_settled_[chunk] = true;
  }
}

std::vector<bool> Exchange::counted() const {
  std::vector<bool> chunks(seal_ && upload_ ? values_.change().count() : 0);
  for (std::size_t i = 0; i < chunks.size(); ++i)
    chunks[i] = !is_settled_[i] || results_[i].contributors[lineup_.self()];
  return chunks;
}

void Exchange::tick(Time now) {
  if (is_over()) return;
  if (as_owner_) as_owner_->tick(now);
  if (as_deputy_) as_deputy_->tick(now);
  work(now);
  if (seal_ && now >= deadline()) fetch_missing(now);
}

Time Exchange::deadline() const {
  if (is_over()) return Time::max();
  if (seal_ && !asked_.empty()) return asks_again_;
  if (seal_) {
    // Results that only queue behind their owner's other parts would be sent twice.
    const Time due = owners_.deadline();
    return std::clamp(source_heard_ + owners_.allowance(), due, due + Stragglers::usual_timeout);
  }
  return std::min({as_owner_ ? as_owner_->deadline() : Time::max(),
                   as_deputy_ ? as_deputy_->deadline() : Time::max(),
                   leads() ? owners_.deadline() : Time::max()});
}

// --- results that have not come ---

// Each member begins with another owner, because the leader alone could not serve them all.
void Exchange::fetch_missing(Time now) {
  const auto may_ask = [this](const PeerId& peer) {
    return !excused_.contains(peer) && std::ranges::count(asked_, peer) == 0;
  };
  std::optional<PeerId> source;
  for (std::size_t i = 1; i <= slices_.size() && !source; ++i) {
    const std::size_t member = (lineup_.self() + i) % slices_.size();
    const Contact& contact = lineup_.members()[member];
    const bool seems_well =
        slices_[member].missing == 0 && contact.is_host() && !seal_->gone[member];
    if (member != lineup_.self() && seems_well && may_ask(contact.id)) source = contact.id;
  }
  if ((!source || !asked_.empty()) && may_ask(lineup_.leader())) source = lineup_.leader();
  if (!source || asked_.size() == most_asked_for_results) return fail();
  Fetch fetch{seal_->step, seal_->call};
  for (std::uint32_t chunk = 0; chunk < results_.size(); ++chunk) {
    if (!is_settled_[chunk]) fetch.chunks.push_back(chunk);
  }
  asked_.push_back(*source);
  asks_again_ = now + (now - began_) +
                (*source == lineup_.leader() ? Stragglers::usual_timeout : lineup_.call().slack);
  letters_.push_back({{*source}, std::move(fetch)});
}

void Exchange::overtaken(Time now) {
  if (!seal_) return fail();
  if (asked_.empty()) fetch_missing(now);
}

void Exchange::hear(const PeerId& from, const Fetch& fetch) {
  const auto is_held = [this](std::uint32_t chunk) {
    return chunk < results_.size() && is_settled_[chunk] &&
           !(seal_ && std::ranges::binary_search(seal_->left_out, chunk));
  };
  if (fetch.call != lineup_.call().id || fetch.chunks.size() > results_.size() ||
      !std::ranges::all_of(fetch.chunks, is_held))
    return letters_.push_back({{from}, Signal{Signal::Kind::lacks, fetch.step}});
  PartWriter writer(letters_, {from}, head(StepPart::Kind::result), part_size_);
  for (const std::uint32_t chunk : fetch.chunks) writer.add(chunk, results_[chunk]);
}

}  // namespace moshpit
