// The part of Reducer that takes over for members that are lost.
#include <algorithm>
#include <fmt/format.h>
#include <utility>

#include "reduce/reducer.hpp"

namespace moshpit {
namespace {

// To a member that no link stands to, or that asks and does not read. The newest ones count.
constexpr std::size_t most_notes = 16;

}  // namespace

void Reducer::take_note(std::size_t from, ByteView bytes, Time now) {
  auto note = decode_reduce_note(bytes, chunks_.size());
  if (!note) return distrust(from, "sent a malformed chunk");
  if (note->round != plan_.id) {
    ++counters_.stale;
    return;
  }
  heard(from, now);
  if (failed_) return;
  std::visit([&](auto& content) { take(from, note->ballot, content, now); }, note->content);
}

void Reducer::take(std::size_t from, Ballot ballot, const TakeStock& question, Time now) {
  auto answer = ballots_.answer(from, ballot, question, held());
  if (!answer) return;
  if (std::holds_alternative<LeftOut>(*answer)) return note(from, ballot, LeftOut{});
  leave_routes();
  call_due_.reset();
  silence_.heard(from, now);
  note(from, ballot, std::get<Promise>(*std::move(answer)));
}

void Reducer::take(std::size_t from, Ballot ballot, Promise& promise, Time now) {
  ballots_.promised_by(from, ballot, std::move(promise));
  install_if_ready(now);
}

void Reducer::take(std::size_t from, Ballot ballot, const Install& install, Time now) {
  if (ballots_.install(from, ballot, install)) adopt(now);
}

void Reducer::take(std::size_t from, Ballot, const LeftOut&, Time) {
  left_out_ = true;
  suspicions_.suspect({from, LossReason::silent, "continued without this peer"},
                      Suspicions::Until::forever);
}

// Whether the round goes on without a ballot of this member.
bool Reducer::is_stuck() const {
  const MemberSet suspected = suspects();
  if (ballots_.calling()) return true;
  if (!ballots_.stands()) return suspected[ballots_.promised().member];
  for (std::size_t member = 0; member < members(); ++member) {
    if (suspected[member] && open_from_[member] > 0) return true;
  }
  return false;
}

// In the order of members, those who accept no connections last.
std::size_t Reducer::turn_to_call() const {
  const MemberSet there = ballots_.view() & ~suspects();
  const auto place = [&](std::size_t member) { return std::pair(!plan_.owners[member], member); };
  std::size_t turn = 0;
  for (std::size_t member = 0; member < members(); ++member) {
    if (there[member] && place(member) < place(plan_.self)) ++turn;
  }
  return turn;
}

// Who is asked by several at once promises to the highest ballot. Members take turns, so that
// usually one asks; those who have finished and gone on do not ask, so a turn is short.
void Reducer::consider_calling(Time now) {
  if (settled() || !is_stuck()) {
    call_due_.reset();
    return;
  }
  const bool in_vain = ballots_.calling() && (ballots_.unanswered() & suspects()).any();
  if (!call_due_) {
    const auto turn = static_cast<Duration::rep>(turn_to_call());
    call_due_ = now + std::min(turn * plan_.limits.turn, plan_.limits.silence);
  }
  if (in_vain || now >= *call_due_) call(now);
}

// Who waits for answers for as long as it would suspect somebody asks again: a higher ballot of
// somebody who did not ask this member may be under way. Silence counts from the first call on; of
// those who had answered, from now on: there was nothing for them to say.
void Reducer::call(Time now) {
  const MemberSet waited_for = ballots_.unanswered();
  const TakeStock question = ballots_.call(suspects(), held());
  leave_routes();
  if (left_out_ && question.view.count() == 1) return fail();
  call_due_ = now + plan_.limits.silence;
  for (std::size_t member = 0; member < members(); ++member) {
    if (member == plan_.self || !question.view[member]) continue;
    if (!waited_for[member]) silence_.heard(member, now);
    note(member, ballots_.promised(), question);
  }
  install_if_ready(now);
}

void Reducer::install_if_ready(Time now) {
  const MemberSet called = ballots_.called();
  const auto install = ballots_.ready();
  if (!install) return;
  const Ballot ballot = ballots_.promised();
  for (std::size_t member = 0; member < members(); ++member) {
    if (member == plan_.self || !called[member]) continue;
    if (install->view[member]) note(member, ballot, *install);
  }
  if (ballots_.install(plan_.self, ballot, *install)) adopt(now);
}

void Reducer::adopt(Time now) {
  ++take_overs_;
  count_open();
  looked_at_ = 0;
  call_due_.reset();
  adopted_at_ = now;
  silence_.restart(now);
  const MemberSet& view = ballots_.view();
  awaited_ &= view;
  for (std::size_t member = 0; member < members(); ++member) {
    outboxes_[member].results.clear();
    if (view[member]) {
      suspicions_.excuse(member);
      continue;
    }
    if (!settled()) mourn(member);
    note(member, ballots_.adopted(), LeftOut{});
  }
  for (std::size_t chunk = 0; chunk < chunks_.size(); ++chunk) {
    const auto holder = ballots_.holder(chunk);
    if (holder == plan_.self) hand_on(chunk);
  }
  open_windows();
  take_early_results();
  conclude();
}

void Reducer::mourn(std::size_t member) {
  const auto& suspicion = suspicions_.of(member);
  if (suspicion) return lose(member, suspicion->reason, suspicion->sentence);
  lose(member, LossReason::silent, "did not answer other peers during the take-over");
}

// Requires: this member said that it holds the chunk. Who installs the ballot could say so of it
// wrongly.
void Reducer::hand_on(std::size_t chunk) {
  if (!results_.has(chunk)) return;
  for (std::size_t member = 0; member < members(); ++member) {
    if (ballots_.lacks(member, chunk)) offer_result(member, chunk);
  }
}

// Only from somebody in its view, of no ballot that this member has not promised, and one a chunk:
// nobody is to fill the memory, and nobody has two results of a chunk.
void Reducer::keep_early(std::size_t from, const ChunkHeader& header, Bytes frame) {
  const bool wanted = ballots_.view()[from] && header.ballot <= ballots_.promised();
  const std::pair place(from, header.chunk);
  const bool kept = wanted && early_results_.try_emplace(place, std::move(frame)).second;
  if (!kept) ++counters_.late;
}

void Reducer::take_early_results() {
  for (auto& [place, frame] : std::exchange(early_results_, {})) {
    const auto chunk = decode_chunk(frame);
    take_result(place.first, *chunk, std::move(frame));
  }
}

ChunkSet Reducer::held() const {
  ChunkSet held(chunks_.size());
  for (std::size_t chunk = 0; chunk < chunks_.size(); ++chunk) {
    held[chunk] = results_.has(chunk);
  }
  return held;
}

void Reducer::note(std::size_t to, Ballot ballot, decltype(ReduceNote::content) content) {
  std::deque<Bytes>& notes = outboxes_[to].notes;
  notes.push_back(encode(ReduceNote{plan_.id, ballot, std::move(content)}));
  if (notes.size() > most_notes) notes.pop_front();
  ++offered_;
}

}  // namespace moshpit
