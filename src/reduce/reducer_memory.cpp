// The part of Reducer that bounds a round's memory: the send window, and the confirmations after
// which a finished round can be dropped. docs/internals/data-path.md has the argument.
//
// A member contributes only to the first `window` chunks of an author whose results it lacks. All
// members order an author's chunks alike, so the author's first open chunk is in every window.
#include <algorithm>

#include "reduce/reducer.hpp"

namespace moshpit {

// An author's own slice goes before the chunks that it took over, so what was sent before a
// take-over stays inside the window.
void Reducer::open_windows() {
  for (Outbox& outbox : outboxes_) {
    outbox.contributions.clear();
    outbox.unanswered = 0;
  }
  for (Chunk& chunk : chunks_) chunk.in_window = false;
  if (settled()) return;
  for (const bool taken_over : {false, true}) {
    for (std::size_t chunk = 0; chunk < chunks_.size(); ++chunk) {
      const bool owner_is_lost = !ballots_.view()[ballots_.partition().owner(chunk)];
      if (owner_is_lost == taken_over && !ballots_.holder(chunk)) contribute(chunk);
    }
  }
}

bool Reducer::is_held_back(std::size_t author) const {
  const Outbox& outbox = outboxes_[author];
  return outbox.unanswered >= plan_.window && !outbox.contributions.empty();
}

// After a ballot is called, the sender may know a later view than this member does. A deputy has
// no window of its own: it sends what the windows of its site have let through.
bool Reducer::exceeds_window(std::size_t member) const {
  return ballots_.promised() == Ballot{} && buffered_[member] > plan_.window &&
         (!routes_ || plan_.sites[member] == plan_.sites[plan_.self]);
}

void Reducer::count_buffered(std::size_t member) {
  counters_.most_buffered = std::max(counters_.most_buffered, ++buffered_[member]);
}

// The chunk has its result: it leaves the author's buffer, or the contributor's window.
void Reducer::release(std::size_t chunk) {
  Chunk& done = chunks_[chunk];
  for (const Collection::Entry& entry : done.collection.entries()) {
    if (entry.member != plan_.self) --buffered_[entry.member];
  }
  done.collection.clear();
  if (!done.in_window) return;
  const std::size_t author = *done.contributed;
  if (is_held_back(author)) ++offered_;
  --outboxes_[author].unanswered;
}

// When collections close, everybody who still owes a chunk is left out, and that would include the
// members that a slow one has held back. So the slow one is left out earlier: when it is half a
// window behind another member, and its pace so far would miss the closing anyway.
void Reducer::leave_out_laggards(Time now) {
  const RoundLimits& limits = plan_.limits;
  const std::size_t open = open_from_[plan_.self];
  if (open <= plan_.window || !ballots_.stands() || routes_) return;
  // Members resume at different moments, so their buffers say nothing for a while.
  if (now < std::max(adopted_at_, unblocked_at_) + limits.silence) return;
  const std::size_t all = std::max(open, ballots_.partition().slice(plan_.self).size());
  const double remaining = static_cast<double>(open) / static_cast<double>(all);
  const Duration reserve = from_seconds(2 * remaining * seconds(limits.closing));
  if (now + reserve < start_ + limits.round - limits.closing) return;

  std::size_t least = plan_.window;
  std::size_t most = 0;
  for (std::size_t member = 0; member < members(); ++member) {
    if (!awaited_[member]) continue;
    least = std::min(least, buffered_[member]);
    most = std::max(most, buffered_[member]);
  }
  if (2 * most < 2 * least + plan_.window) return;
  for (std::size_t member = 0; member < members(); ++member) {
    if (!awaited_[member] || buffered_[member] > least) continue;
    lose(member, LossReason::silent, "sent its chunks too slowly for the round's deadline");
    leave_out(member);
  }
  unblocked_at_ = now;
}

// Two outbound-only members cannot ask each other for anything.
bool Reducer::exchanges_with(std::size_t member) const {
  const auto is_reached = [&](std::size_t one) {
    return plan_.owners[one] || ballots_.partition().slice(one).size() > 0;
  };
  return member != plan_.self && ballots_.view()[member] &&
         (is_reached(member) || is_reached(plan_.self));
}

void Reducer::confirm() {
  if (!plan_.confirms) return;
  for (std::size_t member = 0; member < members(); ++member) {
    if (exchanges_with(member)) note(member, {}, Finished{});
  }
}

// A member outside the view is only ever told that it was left out, which needs no results.
bool Reducer::is_confirmed() const {
  for (std::size_t member = 0; member < members(); ++member) {
    if (exchanges_with(member) && !confirmed_[member]) return false;
  }
  return plan_.confirms && finished();
}

}  // namespace moshpit
