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
// A busy peer asks to be awaited for so long, and is asked again before that time is over.
constexpr Duration round_may_last = 3s;
// A few turns of a scheduler.
constexpr Duration least_delay = 30ms;
// Enough for a large fragment's state on a slow link.
constexpr Duration longest_wait_for_busy = 60s;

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
  Search own = search;
  if (own.awaits_busy) own.longest = std::max(own.longest, longest_wait_for_busy);
  maker_.emplace(network_.self(), run_, std::move(own), now(), network_.loop().random().fork());
  for (const auto& asker : early_.take(now(), search.key)) {
    maker_->early_candidate(asker.peer, asker.since);
  }
  if (search.keeps_group) follow_kept();
  if (search.awaits_busy && !search.keeps_group) {
    maker_->hold(late_.hold_for(search.time));
    conversations_.spawn(report_delays());
  }
  if (is_outdated(search)) maker_->hurry(now());
}

// Groups of the next step wait for busy peers, so only a later one is a reason to hurry. A
// kept group may begin that step before its renewal has reached this peer.
bool Matchmaking::is_outdated(const Search& search) const {
  const bool is_awaited = search.awaits_busy && (!search.keeps_group || kept_.has_given_terms());
  return search.time.step + (is_awaited ? 1 : 0) < newest_step_seen();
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
  if (kept_.renewed()) maker_->abandon();
  maker_->tick(now());
  carry_out_all();
  return maker_->over();
}

std::optional<Group> Matchmaking::group() const {
  if (!maker_->assembled()) return kept_.renewed();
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
  if (kept_.is_waiting()) return "waiting for the members of the previous group";
  return maker_ ? maker_->explain(now()) : "not looking for a group";
}

// --- late rounds ---

// Each report covers the time until the next one has spread, or this peer's next key has.
// Cancelled when the search ends.
Task<> Matchmaking::report_delays() {
  const Duration spreading = least_delay + 2 * network_.usual_round_trip();
  do {
    co_await network_.loop().sleep_for(spreading);
  } while (!maker_->misses_somebody());
  const RoundTime time = maker_->search().time;
  while (late_.next_wait(time) <= RoundLate::longest) {
    if (late_.reported_until(time) <= now() + spreading) {
      hear(network_.id(), RoundLate{time, std::max(2 * spreading, late_.next_wait(time))});
    }
    const Time due = late_.reported_until(time) - spreading;
    const Time next = due > now() ? due : now() + spreading;
    co_await network_.loop().sleep_until(next);
  }
}

void Matchmaking::hear(const PeerId& from, const RoundLate& late) {
  const bool is_believed = !network_.is_observer(from) && late.time.step <= newest_step_seen() + 1;
  if (!is_believed || !late_.hear(late, now())) return;
  for (const Contact& other : whom_to_tell(network_)) tell(other.id, late);
  if (!searching() || !maker_->search().awaits_busy) return;
  maker_->hold(late_.hold_for(maker_->search().time));
  changed_.set();
}

// --- the kept group ---

Task<std::optional<Group>> Matchmaking::renew_group(RoundTime time, RenewalTerms terms,
                                                    std::function<Time()> latest_chunk,
                                                    Duration queue) {
  std::vector<PeerId> linked;
  for (const Contact& peer : network_.connected_peers()) {
    if (!network_.is_observer(peer.id)) linked.push_back(peer.id);
  }
  const Time began = now();
  // Members that have renewed must not take this peer for silent (reduce/limits.cpp).
  const Duration patience = least_patience + 2 * network_.usual_round_trip() + queue;
  kept_.begin(time, network_.self(), std::move(terms), std::move(linked));
  follow_kept();
  while (kept_.is_waiting()) {
    const Time deadline = std::max(began, latest_chunk()) + patience;
    if (now() >= deadline) break;
    changed_.reset();
    co_await changed_.wait_until(deadline);
  }
  kept_.give_up();
  follow_kept();
  std::optional<Group> group = kept_.renewed();
  if (group) group->spread = now() - began;
  co_return group;
}

Task<> Matchmaking::await_member_in(std::uint64_t step) {
  while (!kept_.member_has_begun(step)) {
    changed_.reset();
    co_await changed_.wait();  // the caller cancels it
  }
}

// Sends its messages, and tells a search whom to expect: the DHT shows those peers too late.
void Matchmaking::follow_kept() {
  for (const auto& [to, note] : kept_.take_messages()) tell(to, note);
  changed_.set();
  if (!searching() || !maker_->search().keeps_group) return;
  for (const PeerId& peer : kept_.expected()) {
    if (const auto contact = network_.contact_of(peer)) maker_->candidate(*contact);
  }
}

// Peers that were told to wait ask again, and so learn that this one does not come.
void Matchmaking::stand_aside() {
  for (const auto& [peer, key] : early_.take_all()) tell(peer, Withdrawal{key, 0});
  attending_ = Attending::aside;
  awaited_in_ = 0;
  kept_.keep(std::nullopt);
}

void Matchmaking::knock(std::uint64_t step, bool tells_kept_group) {
  attending_ = Attending::busy;
  kept_.keep(std::nullopt);
  left_out_ = step;
  const bool is_news = std::exchange(knocked_in_, newest_step_seen()) != newest_step_seen();
  if (!tells_kept_group || !is_news) return;
  const Renewal renewal{Renewal::Kind::searching, {step, 0}};
  for (const Contact& peer : network_.connected_peers()) {
    if (!network_.is_observer(peer.id)) tell(peer.id, renewal);
  }
}

bool Matchmaking::expects_host() const {
  return std::ranges::any_of(kept_.expected(), [this](const PeerId& peer) {
    const auto contact = network_.contact_of(peer);
    return contact && contact->is_host();
  });
}

void Matchmaking::hear(const PeerId& from, const Renewal& renewal) {
  if (network_.is_observer(from)) return;
  hear_clock(from, renewal.time.step);
  kept_.hear(from, renewal);
  follow_kept();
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
  const bool is_left_out = left_out_ > 0 && question.time.step <= left_out_;
  const bool past =
      attending_ == Attending::aside || is_left_out || (maker_ && question.time <= latest);
  answer.reply = past ? MatchReply::elsewhere : MatchReply::later;
  if (!past) early_.remember(now(), question.key, from);
  // To a later round of the same step it comes as soon as it can.
  if (question.time.step > latest.step) answer.remaining = std::max(comes_ - now(), Duration{0});
  if (past) return answer;
  if (attending_ == Attending::busy) answer.remaining = std::max(answer.remaining, round_may_last);
  if (question.time.round == 0) awaited_in_ = std::max(awaited_in_, question.time.step);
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
  kept_.disconnected(peer);
  if (kept_.has_group()) follow_kept();
  if (end == LinkEnd::given_up || !searching()) return;
  maker_->disconnected(now(), peer);
  changed_.set();
}

}  // namespace moshpit
