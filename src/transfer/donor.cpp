#include "transfer/donor.hpp"

#include <algorithm>
#include <optional>
#include <utility>

#include "base/state_fingerprint.hpp"

namespace moshpit {
namespace {

using namespace std::chrono_literals;

// A newcomer that was told of a state asks for it at once, or takes another one.
constexpr Duration offer_stands = 10s;
// One that has begun with it may have lost its line. If it asks for nothing more in this time, it
// is through or gone.
constexpr Duration download_pause = 60s;

// The newest, and those of newcomers that came at two steps before: each is as large as the model.
constexpr std::size_t states_kept = 3;

// How soon a piece that waits for its turn sees that the rounds are over.
constexpr Duration glance = 100ms;

// A piece is copied into the queue of a link when so little waits there: the link does not rest,
// and a peer that reads slowly does not make this one hold its pieces.
constexpr std::size_t queued_at_most = largest_state_piece;

// No newcomer waits for a piece for longer: its link is dead by then (net/pulse.hpp), or so slow
// that another donor serves it.
constexpr Duration longest_queue = 60s;

// Pieces that one newcomer waits for at a time. It asks for at most sixteen ahead
// (transfer/download.cpp), and may have come back over another link.
constexpr std::size_t waiting_limit = 64;

// Who stands as donor is asked what it has at the moment, so a record may be old. In a large run
// about so many stand, each time others, as drawn by lot: the next newcomer misses nobody, and
// those who hold the key are not asked by everybody.
constexpr Duration record_renewed = 20s;
constexpr std::size_t enough_records = 64;

// A late peer waits a second for offers (catch_up.cpp). If hashing takes longer, it asks again.
constexpr Duration hashing_awaited = 500ms;
// A state that has stood for so long may be the one that a late peer is getting from other donors.
constexpr Duration state_rests = 1s;

// A state that nobody has asked for during this time is not being downloaded any more.
constexpr Duration download_rests = 3s;

StateOffer offer_of(const RunState& state, std::uint64_t elements, const Digest& name) {
  return {state.step, elements, name, state.work, state.position};
}

Bytes encoded_piece(const HashedState& state, std::uint32_t piece) {
  Bytes bytes = encode_piece(piece, state.piece(piece));
  state.done_with(piece);
  return bytes;
}

}  // namespace

Donor::Donor(Network& network, Directory& directory, DirectoryKey key)
    : network_(network),
      directory_(directory),
      key_(key),
      not_hashing_(network.loop()),
      offers_something_(network.loop()),
      tasks_(network.loop()) {
  not_hashing_.set();
  network_.serve(Protocol::train, *this);
  tasks_.spawn(announce());
}

Donor::~Donor() { network_.stop_serving(Protocol::train); }

std::vector<HashedState> Donor::offer(std::uint64_t step, HashedState state, double work,
                                      std::uint64_t position) {
  const Digest name = name_of_state(step, state.elements(), state.digests());
  const StateOffer offer{step, state.elements(), name, work, position};
  deferred_.reset();
  reserved_until_ = {};
  return add(offer, std::move(state));
}

Donor::Leftovers Donor::defer(RunState state, std::function<void(const RunState&)> hash) {
  std::uint64_t elements = 0;
  for (const Values& part : state.more) elements += part.size();
  const Digest fingerprint = fingerprint_of_state(state.step, elements, state.more);
  const StateOffer offer = offer_of(state, elements, fingerprint);
  std::optional<RunState> replaced;
  if (deferred_) replaced = std::move(deferred_->state);
  deferred_ = Deferred{std::move(state), offer, std::move(hash), network_.loop().now()};
  let_go();
  offers_something_.set();
  return {std::move(replaced), std::exchange(unneeded_, {}), !outdated_parts().empty()};
}

std::vector<HashedState> Donor::hashed(const RunState& state, HashedState content) {
  const Digest name = name_of_state(state.step, content.elements(), content.digests());
  const StateOffer offer = offer_of(state, content.elements(), name);
  reserved_until_ = network_.loop().now() + offer_stands;
  return add(offer, std::move(content));
}

// Whether the next late peer needs a newer state than the hashed ones.
bool Donor::is_behind() const {
  return deferred_ && !deferred_->is_requested && network_.loop().now() >= reserved_until_;
}

// A late peer asks all donors at once, so they mostly hash the same step.
Task<> Donor::hash_for(OffersQuestion question, PeerId newcomer) {
  const Time now = network_.loop().now();
  if (question.taken) {
    const bool is_here = find(*question.taken, newcomer) != nullptr;
    if (is_here || now < deferred_->since + state_rests) co_return;
  }
  if (is_behind() && not_hashing_.is_set() && download_to_join() == nullptr) {
    if (lent_) lent_(newcomer);
    let_go();
    not_hashing_.reset();
    deferred_->is_requested = true;
    deferred_->hash(deferred_->state);
  }
  const Time deadline = now + hashing_awaited;
  co_await not_hashing_.wait_until(deadline);
}

std::vector<HashedState> Donor::add(const StateOffer& offer, HashedState state) {
  not_hashing_.set();
  const auto same = std::ranges::find(states_, offer, &State::offer);
  if (same != states_.end()) let_go_of(same);
  states_.push_back(State{offer, std::move(state)});
  let_go();
  offers_something_.set();
  return std::exchange(unneeded_, {});
}

std::vector<Values> Donor::outdated_parts() const {
  std::vector<Values> parts;
  for (const State& state : states_) {
    auto own = deferred_ ? state.content.parts_not_in(deferred_->state.more)
                         : state.content.parts_not_in(states_.back().content);
    for (Values& part : own) {
      if (std::ranges::count(parts, part.data(), &Values::data) > 0) continue;
      parts.push_back(std::move(part));
    }
  }
  return parts;
}

void Donor::replace(const Values& part, const Values& copy) {
  for (State& state : states_) state.content.replace(part, copy);
}

Time Donor::State::needed_until() const {
  if (!named_at) return Time{};
  return *named_at + (takers.empty() ? offer_stands : download_pause);
}

bool Donor::has_linked_taker(const State& state) const {
  return std::ranges::any_of(state.takers,
                             [this](const PeerId& peer) { return network_.connected(peer); });
}

bool Donor::has_taker() const {
  return std::ranges::any_of(states_, [&](const State& state) {
    return state.named_at > network_.loop().now() - offer_stands && has_linked_taker(state);
  });
}

std::set<PeerId> Donor::takers() const {
  std::set<PeerId> linked;
  for (const State& state : states_) {
    for (const PeerId& peer : state.takers) {
      if (network_.connected(peer)) linked.insert(peer);
    }
  }
  return linked;
}

Donor::State* Donor::download_to_join() {
  if (!joins_downloads_ || !joins_downloads_()) return nullptr;
  const auto found = std::ranges::find_if(states_, [this](const State& state) {
    return state.named_at > network_.loop().now() - download_rests &&
           (state.takers.empty() || has_linked_taker(state));
  });
  return found == states_.end() ? nullptr : &*found;
}

void Donor::is_level(const PeerId& peer) {
  for (State& state : states_) {
    if (state.takers.erase(peer) > 0 && state.takers.empty()) state.named_at.reset();
  }
}

std::vector<Donor::State>::iterator Donor::let_go_of(std::vector<State>::iterator state) {
  unneeded_.push_back(std::move(state->content));
  return states_.erase(state);
}

// Of the states before the newest.
void Donor::let_go() {
  const Time now = network_.loop().now();
  const int current = states_.empty() || is_behind() ? 0 : 1;
  for (auto state = states_.begin(); state != states_.end() - current;) {
    state = state->needed_until() <= now ? let_go_of(state) : state + 1;
  }
  while (states_.size() > states_kept) let_go_of(least_needed());
}

// Whoever has asked for nothing lately is more likely through than away, and the next newcomer is
// to have the newest.
void Donor::let_go_of_idle() {
  const auto idle = least_needed();
  if (*idle->named_at + offer_stands < network_.loop().now()) let_go_of(idle);
}

std::vector<Donor::State>::iterator Donor::least_needed() {
  return std::min_element(states_.begin(), states_.end() - 1,
                          [](const State& a, const State& b) { return a.named_at < b.named_at; });
}

// The first record as soon as there is something to give. It says which state that was; whoever
// comes asks for the newest.
Task<> Donor::announce() {
  co_await offers_something_.wait();  // no deadline: a peer may never offer anything
  while (true) {
    if (network_.loop().random().below(directory_.estimated_peers()) < enough_records) {
      Bytes value = encode(newest());
      co_await directory_.publish(key_, std::move(value), record_stands);
    }
    co_await network_.loop().sleep_for(record_renewed);
  }
}

Task<Bytes> Donor::answer(Contact from, Bytes question) {
  const auto asked = decode_train_question(question);
  if (!asked) co_return Bytes();
  if (const auto* whole = std::get_if<ManifestQuestion>(&*asked))
    co_return manifest(*whole, from.id);
  if (const auto* any = std::get_if<OffersQuestion>(&*asked)) {
    if (deferred_) co_await hash_for(*any, from.id);
    co_return offers(*any, from.id);
  }
  const auto* part = std::get_if<PieceQuestion>(&*asked);
  if (!part) co_return plan_ ? encode(plan_()) : Bytes();
  const PieceQuestion wanted = *part;
  question = Bytes();  // whatever else was in it need not wait
  auto bytes = co_await piece_or_referral(std::move(from), wanted);
  co_return std::move(bytes);
}

Task<Bytes> Donor::answer_watcher(PeerId /*from*/, Bytes question) {
  const auto asked = decode_train_question(question);
  const bool wants_plan = asked && std::holds_alternative<PlanQuestion>(*asked);
  co_return wants_plan&& plan_ ? encode(plan_()) : Bytes();
}

// One place in the queue of pieces, as long as it is needed.
class Donor::Place {
 public:
  Place(std::map<PeerId, std::size_t>& waiting, const PeerId& peer)
      : waiting_(waiting), peer_(peer) {
    ++waiting_[peer_];
  }
  Place(const Place&) = delete;
  Place& operator=(const Place&) = delete;
  ~Place() {
    const auto place = waiting_.find(peer_);
    if (--place->second == 0) waiting_.erase(place);
  }

 private:
  std::map<PeerId, std::size_t>& waiting_;
  PeerId peer_;
};

// Whoever asks may be about to download the newest, or looks around while a piece of another one is
// on its way, from whichever donor: over a slow line that takes long.
Bytes Donor::offers(const OffersQuestion& question, const PeerId& newcomer) {
  if (question.taken) find(*question.taken, newcomer);
  let_go();
  reserved_until_ = {};
  if (states_.empty()) return {};
  if (State* const shared = question.taken ? nullptr : download_to_join()) {
    shared->named_at = std::max(shared->named_at, std::optional(network_.loop().now()));
    return encode(StateOffers{shared->offer});
  }
  if (lent_ && !deferred_ && !question.taken) lent_(newcomer);
  if (states_.size() == states_kept) let_go_of_idle();
  StateOffers all;
  for (const State& state : states_) all.push_back(state.offer);
  if (states_.size() == states_kept) {
    all.pop_back();
  } else if (!question.taken) {
    states_.back().named_at = network_.loop().now();
  }
  return encode(all);
}

Bytes Donor::manifest(const ManifestQuestion& question, const PeerId& taker) {
  const State* state = find(question.state, taker);
  return state ? encode(StateManifest{state->content.digests_from(question.first)}) : Bytes();
}

Task<Bytes> Donor::piece_or_referral(Contact to, PieceQuestion question) {
  if (!has(question, to.id)) {
    const Place place(waiting_, to.id);
    if (!source_ || waiting_[to.id] > waiting_limit) co_return Bytes();
    auto passed_on = co_await source_(question);
    co_return std::move(passed_on);
  }
  PieceChains& chains = find(question.state, to.id)->chains;
  if (const auto referral = refer(network_, chains, question.piece, to, question.insists))
    co_return encode(*referral);
  auto bytes = co_await piece(to.id, question);
  co_return std::move(bytes);
}

// The state may be let go of while the piece waits.
Task<Bytes> Donor::piece(PeerId to, PieceQuestion question) {
  if (!has(question, to)) co_return Bytes();
  const Place place(waiting_, to);
  if (waiting_[to] > waiting_limit) co_return Bytes();
  Loop& loop = network_.loop();
  State* asked = find(question.state, to);
  const std::size_t size = asked->content.piece(question.piece).size();
  const Time turn = turn_.reserve(size, line_in_use(), loop.now());
  asked->named_at = std::max(*asked->named_at, turn);
  while (turn_.awaits(turn, line_in_use(), loop.now())) {
    const Time again = std::min(turn, loop.now() + glance);
    co_await loop.sleep_until(again);
  }
  const Time limit = loop.now() + longest_queue;
  const bool drained = co_await network_.drained(to, queued_at_most, limit);
  if (!drained || !has(question, to)) co_return Bytes();
  const State* state = find(question.state, to);
  co_return encoded_piece(state->content, question.piece);
}

bool Donor::has(const PieceQuestion& question, const PeerId& taker) {
  const State* state = find(question.state, taker);
  return state && question.piece < state->content.digests().size();
}

Donor::State* Donor::find(const Digest& name, const PeerId& taker) {
  for (State& state : states_) {
    if (state.offer.state != name) continue;
    state.named_at = std::max(state.named_at.value_or(Time{}), network_.loop().now());
    state.takers.insert(taker);
    return &state;
  }
  return nullptr;
}

}  // namespace moshpit
