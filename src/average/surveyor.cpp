#include "average/surveyor.hpp"

#include <algorithm>
#include <utility>

#include "average/lookout.hpp"
#include "net/rumour.hpp"

namespace moshpit {
namespace {

// In the first step of a run nobody knows yet how long to wait for whom: some groups stand seconds
// before others, and nothing stood on a roll before.
constexpr std::uint64_t first_look = 2;

// A fleet makes many steps a second, and does not depend on the agreed grid.
constexpr Duration between_counts = std::chrono::seconds(1);

// Of those who tell of a shape, so many are asked for it, one after the other.
constexpr std::size_t tellers_asked = 4;
// A roster is longer than what patience was measured with.
constexpr Duration fetching_takes = std::chrono::milliseconds(500);
// In bytes a second: that of a large run takes a slow line some seconds.
constexpr double slow_line = 16e3;

Duration takes_to_arrive(const ShapeNote& note) {
  const auto peers = static_cast<double>(std::min<std::uint64_t>(note.peers, roster_limit));
  return from_seconds(peers * sizeof(MemberNumber) / slow_line);
}

}  // namespace

Surveyor::Surveyor(Network& network, Directory& directory, RunId run, Grid first,
                   std::uint32_t largest_group, Clock newest_step)
    : network_(network),
      book_(first, largest_group),
      roll_(network, directory, run),
      newest_step_(std::move(newest_step)),
      census_(network, group_capacity(first, largest_group),
              [this] {
                if (changed_) changed_();
              }),
      tasks_(network.loop()) {
  network_.serve(Protocol::shape, *this);
}

Surveyor::~Surveyor() { network_.stop_serving(Protocol::shape); }

void Surveyor::learn(const std::vector<Shape>& shapes) {
  for (const Shape& shape : shapes) take(shape);
}

void Surveyor::take(Shape shape) {
  if (!book_.learn(std::move(shape), newest_step_())) return;
  spread();
  if (changed_) changed_();
}

// --- counting ---

void Surveyor::step_begins() {
  const Time now = network_.loop().now();
  step_interval_ = now - step_began_.value_or(now);
  step_began_ = now;
  if (book_.follows()) spread();
  // Only here would a wrong count send this peer to another key than the others.
  if (at(newest_step_())->grid.dimensions() > 1) census_.repeat();
}

void Surveyor::first_round(std::uint64_t step, const Group* group) {
  if (book_.follows()) roll_.enter(page(step), group, Roll::lives(step_interval_));
}

// Who was cut off has found nobody but itself on the rolls since, and would bring a grid for one
// along when it is back.
void Surveyor::step_ended(std::uint64_t step, Duration settling, double there) {
  if (!network_.connected_to_anybody()) counts_from_ = step + Roll::steps_counted;
  if (!book_.follows() || step < std::max(first_look, counts_from_)) return;
  const bool chosen = network_.loop().random().chance(lookers / std::max(there, 1.0));
  if (chosen) tasks_.spawn(look(step, *step_began_, settling));
}

void Surveyor::count_group(const std::vector<PeerId>& members) {
  const Time now = network_.loop().now();
  if (now < next_count_) return;
  next_count_ = now + between_counts;
  step_begins();
  // Every member checks: after a partition, only some of them hold a grid that does not fit.
  std::vector<MemberNumber> present(members.size());
  std::ranges::transform(members, present.begin(), member_number);
  std::ranges::sort(present);
  auto proposal = book_.proposal(std::move(present), newest_step_());
  if (proposal) take(*std::move(proposal));
}

Task<> Surveyor::look(std::uint64_t step, Time began, Duration settling) {
  co_await network_.loop().sleep_for(settling);
  // A newcomer may wait for longer than the records live, and would count the few that are left.
  const std::uint64_t later_steps = std::max(newest_step_(), step) - step;
  if (Roll::may_be_gone(network_.loop().now() - began, later_steps)) co_return;
  std::vector<Roll::Page> pages;
  for (std::uint64_t back = 0; back < std::min<std::uint64_t>(step, Roll::steps_counted); ++back) {
    pages.push_back(page(step - back));
  }
  auto present = co_await roll_.present(std::move(pages));
  if (present.empty() || !network_.connected_to_anybody()) co_return;
  auto proposal = book_.proposal(std::move(present), newest_step_());
  if (proposal) take(*std::move(proposal));
}

// --- telling ---

void Surveyor::spread() {
  for (const Contact& other : whom_to_tell(network_)) tell(other.id);
}

void Surveyor::tell(const PeerId& peer) {
  network_.tell(peer, Protocol::shape, encode(book_.note()), Priority::control);
}

void Surveyor::hear(const PeerId& from, Bytes message) {
  const auto note = decode_shape_note(message);
  if (!note || !book_.follows() || *note == book_.note()) return;
  if (!book_.is_behind(*note)) return tell(from);
  if (!ShapeBook::can_be_meant(*note, newest_step_()) || is_asked(from)) return;
  std::vector<PeerId>& tellers = tellers_[*note];
  if (tellers.size() == tellers_asked) return;
  tellers.push_back(from);
  if (tellers.size() == 1) tasks_.spawn(fetch(*note));
}

// For one shape at a time: whoever tells of many that nobody has keeps nobody from those of others.
bool Surveyor::is_asked(const PeerId& teller) const {
  return std::ranges::any_of(tellers_, [&teller](const auto& fetched) {
    return std::ranges::count(fetched.second, teller) > 0;
  });
}

// From the first who told of it, or from the next if that one does not have it to give.
Task<> Surveyor::fetch(ShapeNote note) {
  for (std::size_t next = 0; next < tellers_[note].size(); ++next) {
    const PeerId teller = tellers_[note][next];
    const bool fetched = co_await fetch_from(teller, note);
    if (fetched) break;
  }
  tellers_.erase(note);
}

Task<bool> Surveyor::fetch_from(PeerId teller, ShapeNote note) {
  const Duration patience = std::max(network_.patience(teller), fetching_takes);
  const Time deadline = network_.loop().now() + patience + takes_to_arrive(note);
  const Contact contact{teller, {}};  // over the link on which the note came
  Bytes question = encode(ShapeQuestion{note.digest});
  auto answer = co_await network_.ask(contact, Protocol::shape, std::move(question), deadline);
  auto shape = answer ? decode_shape(*answer) : std::nullopt;
  if (!shape || shape->digest() != note.digest) co_return false;
  // Those who are on it count everybody again, and propose a grid for all.
  const std::size_t links = network_.connected_peers().size();
  if (!ShapeBook::is_of_a_part(*shape, newest_step_(), links)) take(*std::move(shape));
  co_return true;
}

Task<Bytes> Surveyor::answer(Contact, Bytes question) {
  const auto asked = decode_shape_question(question);
  const auto shape = asked ? book_.find(asked->digest) : nullptr;
  co_return shape ? encode(*shape) : Bytes();
}

// Whoever has one link too many is as alive as before.
void Surveyor::disconnected(const PeerId& peer, LinkEnd end) {
  if (end == LinkEnd::given_up) return;
  roll_.lost(peer);
  if (lost_) lost_(peer, end);
}

}  // namespace moshpit
