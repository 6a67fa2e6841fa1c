#include "match/matchmaking.hpp"

#include <algorithm>
#include <utility>
#include <variant>
#include <vector>

#include "base/assert.hpp"
#include "net/rumour.hpp"

namespace moshpit {
namespace {

using namespace std::chrono_literals;

// A machine that trains on all its cores may not run for a while. Whoever is given up for that
// costs everybody a group.
constexpr Duration least_patience = 300ms;

}  // namespace

// Lives in the frame of find_group(), so that a search whose task is destroyed ends too, whichever
// of the two goes first.
class Matchmaking::Scope {
 public:
  Scope(Matchmaking& owner, const Search& search) : owner_(&owner) { owner.begin(search, *this); }
  Scope(const Scope&) = delete;
  Scope& operator=(const Scope&) = delete;
  ~Scope() {
    if (owner_) owner_->end();
  }
  void detach() { owner_ = nullptr; }

 private:
  Matchmaking* owner_;
};

// --- the search ---

Matchmaking::Matchmaking(Network& network, RunId run)
    : network_(network),
      run_(run),
      changed_(network.loop()),
      clock_moved_(network.loop()),
      conversations_(network.loop()) {
  network_.serve(Protocol::match, *this);
}

Matchmaking::~Matchmaking() {
  network_.stop_serving(Protocol::match);
  if (scope_) scope_->detach();
}

Task<std::optional<Group>> Matchmaking::find_group(Search search) {
  Scope scope(*this, search);
  for (bool over = proceed(); !over; over = proceed()) {
    const Time deadline = maker_->next_deadline();
    co_await changed_.wait_until(deadline);
  }
  co_return group();
}

void Matchmaking::begin(const Search& search, Scope& scope) {
  MOSHPIT_ASSERT(!scope_);
  scope_ = &scope;
  if (maker_ && maker_->assembled()) joined_before_ = maker_->assembled()->group.id;
  maker_.emplace(network_.self(), run_, search, now(), network_.loop().random().fork());
  for (const auto& asker : early_.take(now(), search.key)) {
    maker_->early_candidate(asker.peer, asker.since);
  }
  if (is_outdated(search)) maker_->hurry(now());
}

bool Matchmaking::is_outdated(const Search& search) const {
  return search.time.step < newest_step_seen();
}

void Matchmaking::end() {
  maker_->abandon();
  proceed();
  conversations_.cancel();
  scope_ = nullptr;
}

// Lets the machine decide and carries out what it wants. True if the search is over.
bool Matchmaking::proceed() {
  changed_.reset();
  maker_->tick(now());
  carry_out_all();
  return maker_->over();
}

std::optional<Group> Matchmaking::group() const {
  if (!maker_->assembled()) return std::nullopt;
  Group group = maker_->assembled()->group;
  const auto self = std::find_if(group.members.begin(), group.members.end(),
                                 [&](const Contact& member) { return member.id == network_.id(); });
  group.self = static_cast<std::size_t>(self - group.members.begin());
  return group;
}

void Matchmaking::suggest(const Contact& peer) {
  if (!searching()) return;
  maker_->candidate(peer);
  changed_.set();
}

void Matchmaking::left(const PeerId& peer) {
  if (!searching()) return;
  maker_->candidate_left(peer);
  changed_.set();
}

void Matchmaking::informed() {
  if (!searching()) return;
  maker_->informed();
  changed_.set();
}

void Matchmaking::expect_guests(Time until) {
  if (!searching()) return;
  maker_->expect_guests(until);
  changed_.set();
}

std::string Matchmaking::explain() const {
  return maker_ ? maker_->explain(now()) : "not looking for a group";
}

// --- what it wants to say ---

void Matchmaking::carry_out_all() {
  for (const MatchAction& action : maker_->take_actions()) carry_out(action);
}

void Matchmaking::carry_out(const MatchAction& action) {
  const DirectoryKey& key = maker_->search().key;
  const RoundTime time = maker_->search().time;
  switch (action.kind) {
    case MatchAction::Kind::join:
      return conversations_.spawn(
          ask(action.peer, MatchQuestion{MatchQuestion::Kind::join, key, time, action.number,
                                         maker_->search().bandwidth, maker_->search().apart,
                                         maker_->search().content, maker_->search().note}));
    case MatchAction::Kind::hail:
      return conversations_.spawn(
          ask(action.peer, MatchQuestion{MatchQuestion::Kind::hail, key, time, 0, 0, {}}));
    case MatchAction::Kind::withdraw:
      return tell(action.peer.id, Withdrawal{key, action.number});
    case MatchAction::Kind::redirect:
      return tell(action.peer.id, Redirection{key, action.number, action.leader});
    case MatchAction::Kind::assembled:
      return tell(action.peer.id, *maker_->assembled());
  }
}

// Without a link the other side has seen it close, and draws the same conclusion as from the note.
void Matchmaking::tell(const PeerId& to, const MatchNote& note) {
  network_.tell(to, Protocol::match, encode(note), Priority::control);
}

Task<> Matchmaking::ask(Contact to, MatchQuestion question) {
  const Duration round_trip = network_.round_trip(to.id).value_or(Duration{0});
  Duration patience = std::max(network_.patience(to.id), least_patience + 2 * round_trip);
  if (!network_.connected(to.id)) patience *= 2;  // for the dial
  const Time deadline = now() + patience;
  const Bytes bytes = encode(question);
  auto reply = co_await network_.ask(to, Protocol::match, bytes, deadline);
  std::optional<MatchAnswer> answer;
  if (reply) answer = decode_match_answer(*reply);
  conclude(to.id, question, answer);
}

void Matchmaking::conclude(const PeerId& peer, const MatchQuestion& question,
                           const std::optional<MatchAnswer>& answer) {
  if (answer) hear_clock(peer, answer->newest_step);
  const bool hail = question.kind == MatchQuestion::Kind::hail;
  if (hail && answer) maker_->hail_answered(now(), peer, *answer);
  if (hail && !answer) maker_->hail_failed(peer);
  if (!hail && answer) maker_->answered(now(), peer, question.number, *answer);
  if (!hail && !answer) maker_->unreachable(now(), peer, question.number);
  changed_.set();
}

// --- the run's clock ---

void Matchmaking::advance_clock(std::uint64_t step) {
  if (!clock_.advance(step)) return;
  clock_moved_.set();
  for (const Contact& other : whom_to_tell(network_)) tell(other.id, StepBegun{step});
  if (!searching() || !is_outdated(maker_->search())) return;
  maker_->hurry(now());
  changed_.set();
}

void Matchmaking::step_begins(std::uint64_t step) {
  clock_.come_to(step);
  advance_clock(step);
}

// From whoever let this peer in, or gave it the state: nobody else needs to hear of it.
void Matchmaking::learn_clock(std::uint64_t step) {
  clock_.come_to(step);
  if (clock_.advance(step)) clock_moved_.set();
}

void Matchmaking::hear_clock(const PeerId& from, std::uint64_t step) {
  const bool believed = !clock_.is_far(step) ||
                        clock_.is_seconded(from, step, now(), network_.connected_peers().size());
  if (believed) advance_clock(step);
}

Task<> Matchmaking::await_newer_step(std::uint64_t step, Time deadline) {
  while (newest_step_seen() <= step && now() < deadline) {
    clock_moved_.reset();
    co_await clock_moved_.wait_until(deadline);
  }
}

// --- what others say ---

Task<Bytes> Matchmaking::answer(Contact from, Bytes question) {
  const auto asked = decode_match_question(question);
  if (!asked) co_return Bytes();
  hear_clock(from.id, asked->time.step);
  const bool mine = maker_ && maker_->search().key == asked->key;
  MatchAnswer answer = mine ? answer_for_key(from, *asked) : answer_for_another_key(from, *asked);
  answer.newest_step = clock_.newest();
  co_return encode(answer);
}

MatchAnswer Matchmaking::answer_for_key(const Contact& from, const MatchQuestion& question) {
  changed_.set();
  if (question.kind == MatchQuestion::Kind::hail) return maker_->hail(from);
  const Contact asker = question.apart.empty() ? from : Contact{from.id, {}};
  MatchAnswer answer =
      maker_->join(now(), asker, question.number,
                   {question.bandwidth, question.apart, question.content, question.note});
  if (!scope_) carry_out_all();  // of a search that is over, which nobody else takes care of
  return answer;
}

MatchAnswer Matchmaking::answer_for_another_key(const Contact& from,
                                                const MatchQuestion& question) {
  MatchAnswer answer;
  const RoundTime latest = maker_ ? maker_->search().time : RoundTime{};
  const bool past = maker_ && question.time <= latest;
  answer.reply = past ? MatchReply::elsewhere : MatchReply::later;
  if (!past) early_.remember(now(), question.key, from);
  // To a later round of the same step it comes as soon as it can.
  if (question.time.step > latest.step) answer.remaining = std::max(comes_ - now(), Duration{0});
  return answer;
}

// A group that this peer does not join hears of it from this peer itself, as many members as it has
// links to.
void Matchmaking::hear(const PeerId& from, const Assembled& assembled) {
  if (!is_sound(assembled, run_, from, network_.id())) return;
  hear_clock(from, assembled.group.time.step);
  if (assembled.group.id == joined_before_) return;
  if (maker_ && maker_->joins(from, assembled)) return changed_.set();
  for (const Contact& member : assembled.group.members) {
    tell(member.id, Declined{assembled.group.id});
  }
}

void Matchmaking::hear(const PeerId& from, const Withdrawal& withdrawal) {
  if (!searches(withdrawal.key)) return;
  maker_->withdrew(from, withdrawal.number);
  changed_.set();
}

void Matchmaking::hear(const PeerId& from, const Redirection& redirection) {
  if (!searches(redirection.key)) return;
  maker_->redirected(now(), from, redirection);
  changed_.set();
}

void Matchmaking::hear(const PeerId& from, const Declined& declined) {
  if (declined_) declined_(declined.round, from);
}

void Matchmaking::hear(const PeerId& from, const StepBegun& begun) { hear_clock(from, begun.step); }

void Matchmaking::hear(const PeerId& from, Bytes message) {
  const auto note = decode_match_note(message);
  if (!note) return;
  std::visit([&](const auto& content) { hear(from, content); }, *note);
}

// A link is only given up while neither side waits for the other's answer.
void Matchmaking::disconnected(const PeerId& peer, LinkEnd end) {
  if (end == LinkEnd::given_up || !searching()) return;
  maker_->disconnected(now(), peer);
  changed_.set();
}

}  // namespace moshpit
