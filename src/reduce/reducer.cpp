#include "reduce/reducer.hpp"

#include <algorithm>
#include <cmath>
#include <fmt/format.h>
#include <utility>

#include "base/assert.hpp"

namespace moshpit {
namespace {

bool is_result(const ChunkView& chunk) { return chunk.header.kind == ChunkKind::result; }

std::string not_finite(std::size_t chunk) {
  return fmt::format("sent NaN or infinite values in chunk {}", chunk);
}

}  // namespace

Reducer::Reducer(RoundPlan plan, const WeightedVector& vector, Time now)
    : plan_(std::move(plan)),
      contribution_(vector, plan_.codec),
      layout_(vector.size()),
      ballots_(plan_.self, plan_.owners, Partition(layout_.count(), plan_.shares)),
      silence_(plan_.owners.size(), plan_.limits.silence, now),
      suspicions_(plan_.owners.size()),
      start_(now),
      adopted_at_(now),
      chunks_(layout_.count()),
      results_(plan_.codec, layout_, vector.tensor_starts),
      outboxes_(plan_.owners.size()),
      buffered_(plan_.owners.size()),
      unblocked_at_(now),
      losses_(plan_.owners.size()) {
  MOSHPIT_ASSERT(plan_.self < members() && members() <= group_size_limit);
  if (!plan_.sites.empty())
    routes_.emplace(plan_.self, plan_.sites, plan_.owners, ballots_.partition());
  // It is wanted from the beginning for means of fp32, and for what other codecs round off.
  if (!vector.packed.empty()) {
    packed_.emplace(vector, plan_.weight_limit);
  } else if (results_.in_place()) {
    results_.make_room(std::move(plan_.spare));
  } else {
    contribution_.make_room(std::move(plan_.spare));
  }
  for (std::size_t member = 0; member < members(); ++member) {
    awaited_[member] = member != plan_.self;
  }
  count_open();
  open_windows();
  while (issue_next()) {  // only a lonely member waits for nobody
  }
  conclude();
}

std::size_t Reducer::chunk_bytes() const {
  return encoded_size(plan_.codec, std::min(layout_.elements(), layout_.chunk_elements()));
}

void Reducer::receive(std::size_t from, Bytes frame, Time now) {
  MOSHPIT_ASSERT(from < members() && from != plan_.self);
  if (is_reduce_note(frame)) {
    take_note(from, frame, now);
  } else {
    take_chunk(from, std::move(frame), now);
  }
  conclude();
  consider_calling(now);
}

void Reducer::heard(std::size_t from, Time now) {
  silence_.heard(from, now);
  suspicions_.heard(from);
}

void Reducer::take_chunk(std::size_t from, Bytes frame, Time now) {
  counters_.bytes_received += frame.size();
  const auto chunk = decode_chunk(frame);
  if (!chunk) return distrust(from, "sent a malformed chunk");
  if (chunk->header.round != plan_.id) {
    ++counters_.stale;
    return;
  }
  heard(from, now);
  if (auto sentence = objection(from, *chunk)) {
    if (is_result(*chunk)) return distrust(from, *std::move(sentence));
    return refuse(from, *std::move(sentence));
  }
  if (!routes_ && chunk->header.kind == ChunkKind::site_mean) {
    ++counters_.late;
    return;
  }
  if (is_result(*chunk)) return take_result(from, *chunk, std::move(frame));
  take_contribution(from, *chunk, std::move(frame));
}

// What is wrong with the header, if anything (R7). A contribution may be early: the ballot that
// makes this member the chunk's author is installed elsewhere.
std::optional<std::string> Reducer::objection(std::size_t from, const ChunkView& chunk) const {
  const ChunkHeader& header = chunk.header;
  if (header.chunk >= layout_.count()) {
    return fmt::format("sent chunk {}, but the vector has {} chunks", header.chunk,
                       layout_.count());
  }
  if (!is_allowed(header.weight)) {
    return fmt::format("sent chunk {} with weight {}; at most {} is allowed", header.chunk,
                       header.weight, plan_.weight_limit);
  }
  if (auto sentence = is_result(chunk) ? objection_to_result(from, chunk)
                                       : objection_to_contribution(from, chunk)) {
    return sentence;
  }
  if (auto sentence = objection_to_route(from, chunk)) return sentence;
  return objection_to_values(chunk);
}

std::optional<std::string> Reducer::objection_to_contribution(std::size_t from,
                                                              const ChunkView& chunk) const {
  if (chunk.header.sender != from) {
    return fmt::format("sent a chunk in the name of member {}", chunk.header.sender);
  }
  if (chunk.header.ballot != Ballot{}) return "sent a contribution with a take-over ballot";
  // Before a ballot was called nobody else's chunks come here.
  const std::size_t author = ballots_.author(chunk.header.chunk);
  if (ballots_.promised() == Ballot{} && !routes_ && author != plan_.self) {
    return fmt::format("sent its part of chunk {}, which member {} averages", chunk.header.chunk,
                       author);
  }
  return std::nullopt;
}

std::optional<std::string> Reducer::objection_to_result(std::size_t from,
                                                        const ChunkView& chunk) const {
  const ChunkHeader& header = chunk.header;
  if (header.sender >= members()) {
    return fmt::format("sent a chunk in the name of member {}", header.sender);
  }
  // Nobody hands anything on before a ballot was called.
  const bool first = header.ballot == Ballot{} && ballots_.promised() == Ballot{} && !routes_;
  if (first && header.sender != from) {
    return fmt::format("sent a chunk in the name of member {}", header.sender);
  }
  if (first && ballots_.author(header.chunk) != from) {
    return fmt::format("sent chunk {}, which it does not own", header.chunk);
  }
  if ((header.contributors >> members()).any()) {
    return fmt::format("named contributors to chunk {} that are not in the group", header.chunk);
  }
  if (header.weight > 0 && header.contributors.none()) {
    return fmt::format("sent a mean without contributors in chunk {}", header.chunk);
  }
  return std::nullopt;
}

void Reducer::take_contribution(std::size_t from, const ChunkView& chunk, Bytes frame) {
  const std::size_t index = chunk.header.chunk;
  if (settled() || is_refused(from) || results_.has(index) || chunks_[index].has_site_mean) {
    ++counters_.late;
    return;
  }
  if (!has_finite_values(chunk)) return refuse(from, not_finite(index));
  if (!chunks_[index].collection.add(from, std::move(frame))) {
    ++counters_.duplicates;
    return;
  }
  count_buffered(from);
  if (exceeds_window(from)) return refuse(from, "sent more chunks than its send window allows");
  if (!complete(index)) return;
  ++counters_.completed;
  issue(index);
}

void Reducer::take_result(std::size_t from, const ChunkView& chunk, Bytes frame) {
  const std::size_t index = chunk.header.chunk;
  if (settled() || results_.has(index)) {
    ++(failed_ ? counters_.late : counters_.duplicates);
    return;
  }
  const bool early = !ballots_.stands() || chunk.header.ballot > ballots_.adopted();
  if (early) return keep_early(from, chunk.header, std::move(frame));
  if (!routes_ && !ballots_.accepts(from, chunk.header)) {
    ++counters_.late;
    return;
  }
  if (!keep_result(chunk, std::move(frame))) return distrust(from, not_finite(index));
  if (routes_) spread_result(index);
  settle(index);
}

void Reducer::disconnected(std::size_t member, std::string sentence, Time now) {
  suspicions_.disconnected(member, sentence);
  if (settled()) return;
  if (awaited_[member] && owes_contributions(member)) {
    lose(member, LossReason::disconnected, std::move(sentence));
  }
  leave_out(member);
  conclude();
  consider_calling(now);
}

void Reducer::tick(Time now) {
  silence_.tick(now);
  if (settled()) return;
  leave_out_laggards(now);
  for (std::size_t member = 0; member < members(); ++member) {
    if (member != plan_.self) look_for_silence(member, now);
  }
  conclude();
  if (!settled() && now >= start_ + plan_.limits.round) fail();
  if (settled()) return;
  consider_calling(now);
  show_life();
}

Time Reducer::next_tick() const {
  const Time next = std::min(silence_.next_tick(), start_ + plan_.limits.round);
  return call_due_ ? std::min(next, *call_due_) : next;
}

// An author closes its collections while there is still the time to bring the results to everybody.
void Reducer::look_for_silence(std::size_t member, Time now) {
  const Duration silent = silence_.of(member);
  const bool over = now >= start_ + plan_.limits.round;
  const Time closes = std::max(start_ + plan_.limits.round - plan_.limits.closing,
                               adopted_at_ + plan_.limits.silence);
  const bool closing = now >= closes;
  const bool suspicious = silent > plan_.limits.silence;
  // Whoever is there, and has not sent its results when they should be on their way, is too slow,
  // whatever else it says; and it stays so until the others have agreed to go on.
  const bool late = owes_results(member) && now >= closes + plan_.limits.silence;
  const bool overdue = late || (suspicions_.overdue()[member] && !ballots_.stands());
  if (!overdue) suspicions_.excuse(member);
  if (awaited_[member] && (closing || suspicious) && owes_contributions(member)) {
    lose(member, LossReason::silent,
         closing ? "had not sent all its chunks by the round's deadline"
                 : fmt::format("sent nothing for {:.1f} s", seconds(silent)));
    if (!over) leave_out(member);
  }
  if (overdue || (suspicious && (owes_results(member) || owes_an_answer(member)))) {
    suspicions_.suspect({member, LossReason::silent,
                         fmt::format("sent no result; silent for {:.1f} s", seconds(silent))},
                        overdue ? Suspicions::Until::excused : Suspicions::Until::heard);
  }
}

// Whoever waits for this member's results or for the ballot that it calls must not take it for
// frozen while it waits itself. Neither must an author whose window holds it back.
void Reducer::show_life() {
  const bool waited_for = ballots_.calling() || open_from_[plan_.self] > 0;
  for (std::size_t member = 0; member < members(); ++member) {
    Outbox& outbox = outboxes_[member];
    const bool told = std::exchange(outbox.told_lately, false);
    const bool there = ballots_.view()[member] && !is_gone(member);
    const bool awaited = routes_ ? routes_->partners()[member] : waited_for || is_held_back(member);
    if (awaited && !told && there && member != plan_.self) note(member, {}, Alive{});
  }
}

// The deadline is there, and somebody has not sent its results: nothing of the round counts.
// Whoever is waited for is named, silent or not.
void Reducer::fail() {
  for (std::size_t member = 0; member < members(); ++member) {
    if (const auto& suspicion = suspicions_.of(member)) {
      lose(member, suspicion->reason, suspicion->sentence);
    } else if (owes_results(member) || owes_an_answer(member)) {
      lose(member, LossReason::silent, "was connected, but too slow for the round's deadline");
    }
  }
  failed_ = true;
  if (!left_out_) return;
  // The others have gone on with another author, and its line is needed for what comes next.
  for (Outbox& outbox : outboxes_) outbox.results.clear();
}

// The first reason is the one to tell, except that a refusal is always named (R7).
void Reducer::lose(std::size_t member, LossReason reason, std::string sentence) {
  auto& loss = losses_[member];
  if (loss && (reason != LossReason::refused || loss->reason == LossReason::refused)) return;
  loss = Loss{member, reason, std::move(sentence)};
}

// What is in an issued result stays there. Whatever else it sent is taken out: a sender of garbage
// is not trusted.
void Reducer::refuse(std::size_t member, std::string sentence) {
  ++counters_.refused;
  if (is_refused(member)) return;
  lose(member, LossReason::refused, std::move(sentence));
  for (Chunk& chunk : chunks_) chunk.collection.remove(member);
  leave_out(member);
  buffered_[member] = 0;
}

// It is no author any more either.
void Reducer::distrust(std::size_t member, std::string sentence) {
  suspicions_.suspect({member, LossReason::refused, sentence}, Suspicions::Until::forever);
  refuse(member, std::move(sentence));
}

void Reducer::leave_out(std::size_t member) {
  awaited_.reset(member);
  looked_at_ = 0;
}

bool Reducer::owes_contributions(std::size_t member) const {
  for (std::size_t chunk = 0; chunk < chunks_.size(); ++chunk) {
    if (collects(chunk) && senders(chunk)[member] && !chunks_[chunk].collection.has(member))
      return true;
  }
  return false;
}

bool Reducer::owes_results(std::size_t member) const {
  return ballots_.stands() && open_from_[member] > 0;
}

// To the ballot that this member calls, or of one that it has promised.
bool Reducer::owes_an_answer(std::size_t member) const {
  if (ballots_.calling()) return ballots_.unanswered()[member];
  return !ballots_.stands() && ballots_.promised().member == member;
}

bool Reducer::complete(std::size_t chunk) const {
  return ballots_.stands() && collects(chunk) &&
         (awaited_ & senders(chunk) & ~chunks_[chunk].collection.members()).none();
}

bool Reducer::issue_next() {
  while (may_issue()) {
    const std::size_t chunk = looked_at_++;
    if (!complete(chunk)) continue;
    issue(chunk);
    conclude();
    return true;
  }
  return false;
}

// The author, too, takes the result from the encoded bytes, so that everybody holds the same (R2).
void Reducer::issue(std::size_t chunk) {
  if (source(chunk) != plan_.self) return send_site_mean(chunk);
  ChunkHeader header = header_of(chunk);
  header.kind = ChunkKind::result;
  header.ballot = ballots_.adopted();
  make_result(header);
  spread_result(chunk);
  settle(chunk);
}

void Reducer::spread_result(std::size_t chunk) {
  const MemberSet waiting = ballots_.view() & senders(chunk);
  for (std::size_t member = 0; member < members(); ++member) {
    if (member != plan_.self && waiting[member]) offer_result(member, chunk);
  }
}

// Of what this member sends in its own name.
ChunkHeader Reducer::header_of(std::size_t chunk) const {
  ChunkHeader header;
  header.codec = plan_.codec;
  header.round = plan_.id;
  header.chunk = static_cast<std::uint32_t>(chunk);
  header.sender = static_cast<std::uint16_t>(plan_.self);
  return header;
}

void Reducer::offer_result(std::size_t to, std::size_t chunk) {
  outboxes_[to].results.push_back(chunk);
  ++offered_;
}

// Its result is here.
void Reducer::settle(std::size_t chunk) {
  release(chunk);
  const ChunkHeader& result = results_.header(chunk);
  const std::size_t from = source(chunk);
  const bool author = from == plan_.self;  // whatever name the result bears
  const bool sent = author || chunks_[chunk].contributed.has_value();
  if (!packed_) contribution_.settle(result, author, sent && result.contributors[plan_.self]);
  --open_from_[from];
}

// Sources change only when a ballot is adopted, and every frame asks who still owes a result.
void Reducer::count_open() {
  open_from_.assign(members(), 0);
  for (std::size_t chunk = 0; chunk < chunks_.size(); ++chunk) {
    if (!results_.has(chunk)) ++open_from_[source(chunk)];
  }
}

void Reducer::conclude() {
  if (settled() || !ballots_.stands()) return;
  const bool has_all = std::ranges::all_of(open_from_, [](std::size_t open) { return open == 0; });
  if (!has_all) return;
  final_view_ = ballots_.view();
  confirm();
}

// One of the two owns a slice, or there is something to send. Who accepts no connections reaches
// the others like itself only through those who do.
bool Reducer::concerns(std::size_t member) const {
  const Partition& partition = ballots_.partition();
  const bool only_way = plan_.owners[member] != plan_.owners[plan_.self];
  if (routes_ && routes_->partners()[member]) return true;
  return only_way || partition.slice(plan_.self).size() > 0 || partition.slice(member).size() > 0 ||
         !outboxes_[member].empty();
}

// Results and contributions take turns: contributions keep the other authors busy, and results that
// are out are safe should this peer die.
std::optional<Frame> Reducer::next_frame(std::size_t to) {
  MOSHPIT_ASSERT(to != plan_.self);
  if (is_gone(to)) return std::nullopt;
  Outbox& outbox = outboxes_[to];
  outbox.result_next = !outbox.result_next;
  auto frame = outbox.result_next ? next_result(outbox) : next_contribution(to, outbox);
  if (!frame) frame = outbox.result_next ? next_contribution(to, outbox) : next_result(outbox);
  if (frame) counters_.bytes_sent += frame->size();
  outbox.told_lately = outbox.told_lately || frame;
  return frame;
}

std::optional<Bytes> Reducer::next_note(std::size_t to) {
  if (is_gone(to)) return std::nullopt;
  return take_first(outboxes_[to].notes);
}

// Who is lost lacks nothing.
bool Reducer::has_something_for(std::size_t member) const {
  const Outbox& outbox = outboxes_[member];
  return !losses_[member] && !(outbox.results.empty() && outbox.notes.empty());
}

bool Reducer::wants_link_to(std::size_t member) const {
  return concerns(member) && !is_gone(member) && (!settled() || has_something_for(member));
}

std::optional<Frame> Reducer::next_result(Outbox& outbox) {
  const auto chunk = take_first(outbox.results);
  if (!chunk) return std::nullopt;
  return packed_ ? packed_->result(results_.header(*chunk)) : results_.frame(*chunk);
}

// A chunk that is settled needs no contribution any more. One that was sent before a take-over is
// not sent again, but takes its place in the window.
std::optional<Frame> Reducer::next_contribution(std::size_t to, Outbox& outbox) {
  if (!settled() && !outbox.site_means.empty()) return take_first(outbox.site_means);
  while (!settled() && outbox.unanswered < plan_.window) {
    const auto chunk = take_first(outbox.contributions);
    if (!chunk) return std::nullopt;
    if (results_.has(*chunk)) continue;
    chunks_[*chunk].in_window = true;
    ++outbox.unanswered;
    if (std::exchange(chunks_[*chunk].contributed, to) == to) continue;
    const ChunkHeader header = header_of(*chunk);
    return packed_ ? packed_->contribution(header) : contribution_.frame(header);
  }
  return std::nullopt;
}

std::vector<ChunkReport> Reducer::chunks() const {
  std::vector<ChunkReport> reports(chunks_.size());
  for (std::size_t chunk = 0; chunk < chunks_.size(); ++chunk) {
    ChunkReport& report = reports[chunk];
    report.begin = layout_.begin(chunk);
    report.end = layout_.end(chunk);
    if (!averaged(chunk)) continue;
    const ChunkHeader& result = results_.header(chunk);
    report.averaged = true;
    report.contributors = result.contributors;
    report.mean_weight = result.weight;
  }
  return reports;
}

std::vector<Loss> Reducer::losses() const {
  std::vector<Loss> all;
  for (const auto& loss : losses_) {
    if (loss) all.push_back(*loss);
  }
  return all;
}

}  // namespace moshpit
