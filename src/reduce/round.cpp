#include "reduce/round.hpp"

#include <algorithm>
#include <chrono>
#include <fmt/format.h>
#include <map>
#include <utility>

#include "base/shared_bytes.hpp"
#include "reduce/early_frames.hpp"
#include "wire/chunk.hpp"

namespace moshpit {
namespace {

// Two full chunks wait on a link: enough to keep it busy while this loop does something else, and
// little enough that chunks finished meanwhile do not queue behind a megabyte of older ones. On
// many links fewer, so that all of them together hold about a megabyte.
constexpr std::size_t largest_window = 256u << 10;
constexpr std::size_t smallest_window = 64u << 10;
constexpr std::size_t all_windows = 1u << 20;

std::size_t window_for(std::size_t links, double bulk_weight) {
  const std::size_t window =
      std::clamp(all_windows / std::max<std::size_t>(links, 1), smallest_window, largest_window);
  return static_cast<std::size_t>(static_cast<double>(window) / bulk_weight);
}

// Who could not be dialled may dial us, so a link is looked for again soon.
constexpr Duration link_gap = std::chrono::milliseconds(20);

// A link on which nothing is said may be one too many for the other side, which does not know of
// this round yet. Who accepts no connections must notice by itself, or no result can reach it.
constexpr Duration link_check = std::chrono::milliseconds(200);

// Of the loop, by one piece of work; then it sees to what the links have brought.
constexpr Duration longest_hold = std::chrono::milliseconds(5);
constexpr Duration shortest_pause = Duration(1);

using Copies = std::map<std::uint32_t, SharedBytes>;  // by chunk

// The same frame, without a share in the vector; the copy is one for all links.
Frame copied(Frame result, Copies& copies) {
  SharedBytes& copy = copies[decode_chunk(result.parts().front())->header.chunk];
  if (copy.empty()) copy = SharedBytes(std::move(result).joined());
  return {{}, copy};
}

}  // namespace

Round::Round(Network& network, Group group, RoundPlan plan, const WeightedVector& vector)
    : network_(network),
      group_(std::move(group)),
      start_(network.loop().now()),
      limits_(plan.limits),
      clock_(start_),
      reducer_(std::move(plan), vector, start_),
      traffic_(network, group_, bytes_at_once()),
      window_(window_for(group_.size() - 1, network.bulk_weight())),
      changed_(network.loop()),
      senders_(network.loop()) {
  for (std::size_t member = 0; member < group_.size(); ++member) {
    work_.push_back(std::make_unique<Event>(network.loop()));
  }
}

Task<> Round::run() {
  traffic_.begin(reducer_.counters().bytes_received);
  for (std::size_t member = 0; member < group_.size(); ++member) {
    if (member != group_.self) senders_.spawn(send_to(member));
  }
  senders_.spawn(look_at_start());
  changed();
  while (!reducer_.settled()) {
    const Time next = due();
    tick_at_ = next;
    changed_.reset();
    co_await changed_.wait_until(next);
    issue_complete();
    look_for_parts();
    const Time now = network_.loop().now();
    if (!reducer_.settled() && now >= reducer_.next_tick()) reducer_.tick(now);
    changed();
  }
  co_await flush();
}

Task<> Round::look_at_start() {
  const Time end = traffic_.end_of_window();
  co_await network_.loop().sleep_until(end);
  if (!reducer_.settled()) traffic_.look_at_start();
}

Task<> Round::send_to(std::size_t to) {
  const PeerId peer = group_.members[to].id;
  while (network_.loop().now() < answers_until()) {
    if (reducer_.wants_link_to(to)) link_wanted_.set(to);
    co_await connect(to);
    send_notes();
    if (send_next(to)) {
      const Time end = answers_until();
      const bool drained = co_await network_.drained(peer, window_, end);
      if (drained) traffic_.drained(to, window_);
      continue;
    }
    const Time again = std::min(answers_until(), network_.loop().now() + pause_before_next(to));
    work_[to]->reset();
    co_await work_[to]->wait_until(again);
  }
}

// The reducer sees only that nothing comes. Without a link that says nothing about the member.
LostPeer Round::as_reported(Loss loss) const {
  const Contact& member = group_.members[loss.member];
  const bool had_link = link_closed_[loss.member] || network_.connected(member.id) ||
                        traffic_.has_heard(loss.member) || traffic_.sent_to(loss.member) > 0;
  if (had_link || !link_wanted_[loss.member]) {
    return {member.id, loss.reason, std::move(loss.sentence)};
  }
  LostPeer lost{member.id, LossReason::unreachable,
                member.relayed
                    ? "unreachable through the helpers"
                    : "unreachable: it is outbound-only, and did not connect to this peer"};
  for (const Address& address : member.addresses) lost.addresses.push_back(address.text());
  if (!lost.addresses.empty()) {
    lost.sentence = fmt::format("unreachable at {}", fmt::join(lost.addresses, ", "));
  }
  return lost;
}

// The next turn of run(). As long as there may be chunks to sum, it comes as soon as the loop has
// seen to everything else.
Time Round::due() const {
  if (reducer_.may_issue()) return network_.loop().now() + shortest_pause;
  return reducer_.next_tick();
}

// What has waited for a lost member only, for as long as the links may be left alone.
void Round::issue_complete() {
  const Loop& loop = network_.loop();
  const Time began = loop.this_instant();
  Duration held{0};
  while (held < longest_hold && reducer_.issue_next()) held = loop.this_instant() - began;
  clock_.summed(held);
}

// Over a slow line a large frame takes longer to come than its sender may be silent, and whatever
// else that says waits behind it.
void Round::look_for_parts() {
  for (std::size_t member = 0; member < group_.size(); ++member) {
    reducer_.still_coming(member, network_.still_coming(group_.members[member].id));
  }
}

Duration Round::pause_before_next(std::size_t to) const {
  if (!reducer_.wants_link_to(to)) return limits_.round;
  return network_.connected(group_.members[to].id) ? link_check : link_gap;
}

// Every member dials every other, because either of the two may be unable to: that a dial failed
// says nothing until the other one has had the time for its own. Who accepts no connections dials
// us. And again should the link be given up meanwhile: there were too many, and the other side did
// not know of this round yet.
Task<> Round::connect(std::size_t to) {
  const Contact contact = group_.members[to];
  if (!contact.is_host() || network_.connected(contact.id)) co_return;
  if (!reducer_.wants_link_to(to)) co_return;
  const Time end = std::min(answers_until(), network_.loop().now() + limits_.silence);
  auto linked = co_await network_.connect(contact, end);
  if (linked || network_.connected(contact.id)) co_return;
  const bool may_dial_us = network_.loop().now() < start_ + limits_.silence / 2;
  if (may_dial_us) co_return;
  reducer_.disconnected(to, "could not be reached: " + linked.error().message(),
                        network_.loop().now());
  changed();
}

// A chunk to or from each of the others; a third of the vector at most, or small ones would not be
// measured. Whoever owns no slice carries too little to fill its line for long: only short windows
// tell that it is good again.
std::uint64_t Round::bytes_at_once() const {
  if (!reducer_.owns_a_slice()) return 0;
  const std::size_t chunks = std::min(group_.size() - 1, reducer_.chunk_count() / 3);
  return chunks * reducer_.chunk_bytes();
}

bool Round::send_next(std::size_t to) {
  auto frame = next_frame(to);
  return frame && send(to, *std::move(frame));
}

bool Round::send(std::size_t to, Frame frame) {
  traffic_.sent(to, frame.size());
  return network_.tell(group_.members[to].id, Protocol::reduce, std::move(frame), Priority::bulk);
}

// Whoever has said nothing yet keeps so much for the moment in which it begins, and no more. All in
// an installed view have begun: they have promised its ballot, be it to somebody else.
bool Round::may_not_have_begun(std::size_t to) const {
  if (traffic_.has_heard(to) || reducer_.take_overs() > 0) return false;
  return traffic_.sent_to(to) >= EarlyFrames::share(group_.size() - 1);
}

std::optional<Frame> Round::next_frame(std::size_t to) {
  if (!network_.connected(group_.members[to].id) || may_not_have_begun(to)) return std::nullopt;
  const Loop& loop = network_.loop();
  const Time before = loop.this_instant();
  auto frame = reducer_.next_frame(to);
  if (!frame || reducer_.settled()) return frame;
  const Time after = loop.this_instant();
  clock_.coded(after - before);
  clock_.sent(after);
  return frame;
}

// To read what a codec has made of a large vector takes seconds. First the links get what others
// wait for, and then they must not fall silent.
Task<> Round::assign(WeightedVector& vector) {
  Loop& loop = network_.loop();
  // A round that failed has nothing to read, and its deadline is there.
  const bool decodes = reducer_.finished() && !reducer_.has_results_in_place();
  if (decodes) co_await loop.sleep_for(shortest_pause);
  Time began = loop.this_instant();
  for (std::size_t chunk = 0; chunk < vector.weights.size(); ++chunk) {
    reducer_.assign(chunk, vector);
    const Duration held = loop.this_instant() - began;
    if (held < longest_hold) continue;
    clock_.coded(held);
    co_await loop.sleep_for(shortest_pause);
    began = loop.this_instant();
  }
  clock_.coded(loop.this_instant() - began);
}

// They overtake the frames, and do not wait for their window.
void Round::send_notes() {
  for (std::size_t member = 0; member < group_.size(); ++member) {
    const PeerId& peer = group_.members[member].id;
    if (member == group_.self || !network_.connected(peer)) continue;
    while (auto note = reducer_.next_note(member)) {
      network_.tell(peer, Protocol::reduce, *std::move(note), Priority::control);
    }
  }
}

void Round::hear(const PeerId& from, Bytes frame) {
  const auto member = index_of(from);
  if (!member || *member == group_.self) return;
  if (reducer_.is_gone(*member) || !traffic_.has_heard(*member)) work_[*member]->set();
  const std::size_t bytes = frame.size();
  const auto chunk = decode_chunk(frame);
  if (chunk && chunk->header.kind == ChunkKind::contribution)
    traffic_.contribution_came(*member, bytes);
  if (chunk && chunk->header.kind == ChunkKind::site_mean)
    traffic_.site_mean_came(chunk->header.contributors);
  if (chunk && chunk->header.kind == ChunkKind::result)
    traffic_.result_came(group_.sites.empty() ? *member : chunk->header.sender);
  const bool counts = !reducer_.settled();
  const std::uint64_t completed = reducer_.counters().completed;
  const Time before = network_.loop().this_instant();
  reducer_.receive(*member, std::move(frame), network_.loop().now());
  if (counts) clock_.summed(network_.loop().this_instant() - before);
  traffic_.came(*member, bytes, reducer_.counters().bytes_received);
  if (reducer_.counters().completed > completed) traffic_.completed_by(*member);
  changed();
}

void Round::disconnected(const PeerId& peer, LinkEnd end) {
  const auto member = index_of(peer);
  if (!member || *member == group_.self) return;
  link_closed_.set(*member);
  const char* what = end == LinkEnd::left ? "it left the run" : "its connection closed";
  const Duration after = network_.loop().now() - start_;
  reducer_.disconnected(*member, fmt::format("{} {:.2f} s into the round", what, seconds(after)),
                        network_.loop().now());
  changed();
}

void Round::declined(const PeerId& peer) {
  const auto member = index_of(peer);
  if (!member || *member == group_.self) return;
  reducer_.disconnected(*member, "did not take part: it had stopped waiting for this group",
                        network_.loop().now());
  changed();
}

bool Round::has_no_members_besides(const Group& others) const {
  return std::ranges::all_of(group_.members, [&](const Contact& member) {
    return std::ranges::find(others.members, member.id, &Contact::id) != others.members.end();
  });
}

std::optional<std::size_t> Round::index_of(const PeerId& peer) const {
  const auto found = std::find_if(group_.members.begin(), group_.members.end(),
                                  [&](const Contact& member) { return member.id == peer; });
  if (found == group_.members.end()) return std::nullopt;
  return static_cast<std::size_t>(found - group_.members.begin());
}

void Round::changed() {
  if (reducer_.settled() || due() < tick_at_) changed_.set();
  if (reducer_.offered() == offered_) return;
  offered_ = reducer_.offered();
  send_notes();
  for (const auto& work : work_) work->set();
}

// This member has all it wants; others may still wait for its results. They are handed to the
// links, at most as many bytes as the vector has. Who has no link at this moment, because one is
// just being replaced or was given up, gets them from its sender as soon as there is one.
//
// What a slow member reads much later is copied: a single frame that shares the vector would keep
// all of it in memory until then. Of a vector that is mostly this member's own that saves little.
Task<> Round::flush() {
  Loop& loop = network_.loop();
  const bool copies_pay = reducer_.has_results_in_place() && !reducer_.owns_most();
  Copies copies;
  Time began = loop.this_instant();
  for (std::size_t member = 0; member < group_.size(); ++member) {
    if (member == group_.self) continue;
    std::size_t waiting = 0;
    while (auto frame = next_frame(member)) {
      waiting += frame->size();
      if (copies_pay && waiting > window_) frame = copied(*std::move(frame), copies);
      send(member, *std::move(frame));
      if (loop.this_instant() - began < longest_hold) continue;
      co_await loop.sleep_for(shortest_pause);
      began = loop.this_instant();
    }
  }
}

RoundReport Round::report() const {
  RoundReport report;
  report.time = group_.time;
  report.id = group_.id;
  for (const Contact& member : group_.members) report.members.push_back(member.id);
  report.self = group_.self;
  report.sites = group_.sites;
  report.chunks = reducer_.chunks();
  report.outcome = RoundOutcome::failed;
  report.take_overs = reducer_.take_overs();
  if (reducer_.finished()) report.view = reducer_.view();
  for (const ChunkReport& chunk : report.chunks) {
    if (chunk.contributors.count() > 1) report.outcome = RoundOutcome::averaged;
  }
  for (Loss& loss : reducer_.losses()) report.lost.push_back(as_reported(std::move(loss)));
  report.bytes_sent = reducer_.counters().bytes_sent;
  report.bytes_received = reducer_.counters().bytes_received;
  report.traffic = traffic_.of_members();
  const Time end = network_.loop().this_instant();
  report.reducing = end - start_;
  report.ended = end;
  report.phases = clock_.phases(end);
  return report;
}

}  // namespace moshpit
