#include "fleet/fleet_service.hpp"

#include <algorithm>
#include <utility>

#include "base/hash.hpp"
#include "base/spare_memory.hpp"

namespace moshpit {
namespace {

constexpr Duration between_greetings = std::chrono::seconds(1);
constexpr std::size_t strangers_greeted = 3;
// A new leader waits so long for linked trainers to answer, before its first call.
constexpr Duration time_to_look_around = std::chrono::seconds(1);
// These are dialed in advance, so that all members agree on the next leader.
constexpr std::size_t successors_dialed = 2;
// A timer that is later shows that this process has stood still. What came meanwhile is read first.
constexpr Duration longest_timer_delay = std::chrono::milliseconds(20);

// The smoothed one would include a member's freeze, and the shortest can be that of a handshake's
// last message.
Duration round_trip_to(const PeerId& member, const Network& network) {
  return std::max(network.shortest_round_trip(member), network.usual_round_trip());
}

}  // namespace

FleetService::FleetService(Network& network, Directory& directory, Matchmaking& clock,
                           const RunId& run, const RunPlan& plan)
    : network_(network),
      directory_(directory),
      clock_(clock),
      leaders_key_{Hasher().add(run.bytes).add(as_bytes("leaders")).digest()},
      plan_(plan),
      courier_(network, [this](const PeerId& peer) { lose(peer, true); }),
      book_(network, courier_, plan),
      election_(network.self(), [&network](const PeerId& peer) { return network.connected(peer); }),
      changed_(network.loop()),
      news_(network.loop()),
      while_leading_(network.loop()),
      tasks_(network.loop()) {
  network_.serve(Protocol::fleet, *this);
}

FleetService::~FleetService() { network_.stop_serving(Protocol::fleet); }

// --- this peer ---

void FleetService::enrol(bool listens, bool is_stepping) {
  const bool is_news = listens && !is_stepping && (!listens_ || is_stepping_);
  listens_ = listens_ || listens;
  is_stepping_ = is_stepping;
  if (is_enrolled()) return is_news ? send_join() : void();
  election_.note_self(network_.self());
  election_.enrol(now());
  looks_around_until_ = now() + time_to_look_around;
  tasks_.spawn(keep_advancing());
  tasks_.spawn(keep_greeting());
  follow_election();
  courier_.send({strangers(), election_.banner()});
}

void FleetService::withdraw() {
  if (!is_enrolled()) return;
  courier_.send({leader_ ? leader_->members() : std::vector{election_.leader().id},
                 Signal{Signal::Kind::leaves}});
  election_.withdraw();
  follow_election();
  tasks_.cancel();
  book_.withdraw();
  own_mail_.clear();
  announced_.clear();
  listens_ = is_stepping_ = is_welcome_ = false;
}

void FleetService::announce(Ready ready) {
  ready.neighbors = neighbors_;
  ready.unreached = courier_.unreached([this](const PeerId& peer) {
    return book_.members().size() < 2 || book_.members().find(peer);
  });
  if (announced_.empty() && book_.steps().empty())
    looks_around_until_ = now() + time_to_look_around;
  std::erase_if(announced_, [this](const Ready& one) { return is_passed(one.step); });
  announced_.push_back(ready);
  if (is_welcome_) send({{{election_.leader().id}, std::move(ready)}});
}

void FleetService::repeat_notes() {
  for (const Ready& ready : announced_) {
    if (!is_passed(ready.step)) send({{{election_.leader().id}, ready}});
  }
}

// Two peers that catch up may find each other before the fleet.
bool FleetService::is_in_company() const {
  return is_welcome_ && book_.is_whole_after() > 0 && (!leader_ || leader_->size() > 1);
}

bool FleetService::is_looking_around() const {
  if (!leader_) return election_.role() == Election::Role::seeking;
  return !leader_->has_called() && now() < looks_around_until_ && !strangers().empty();
}

std::string FleetService::explain() const {
  if (leader_) return "waiting for the other peers' updates";
  const char* const what = is_welcome_ ? "waiting for the other peers' updates, led by "
                                       : "joining the peers that are led by ";
  return what + election_.leader().id.brief();
}

std::vector<PeerId> FleetService::strangers() const {
  std::vector<PeerId> peers = network_.linked_trainers();
  std::erase_if(peers, [this](const PeerId& peer) {
    return leader_ ? leader_->has(peer) : book_.members().find(peer).has_value();
  });
  return peers;
}

// --- what arrives ---

Task<Bytes> FleetService::answer(Contact /*from*/, Bytes /*question*/) { co_return Bytes(); }

void FleetService::hear(const PeerId& from, Bytes message) {
  auto decoded = network_.is_observer(from) ? std::nullopt : decode_fleet_message(message);
  const std::size_t bytes = message.size();
  give_memory(std::move(message));
  if (!decoded) return;
  if (StepPart* const part = std::get_if<StepPart>(&*decoded))
    return take(from, std::move(*part), bytes);
  std::visit([&](auto& content) { take(from, std::move(content)); }, *decoded);
  follow_election();
  changed_.set();
}

void FleetService::take(const PeerId& from, StepPart part, std::size_t bytes) {
  const CalledStep* const step = is_enrolled() ? book_.hear(from, std::move(part), bytes) : nullptr;
  if (step != nullptr && (step->is_over() || step->exchange->deadline() < advances_at_))
    changed_.set();
}

// A member passes on the banner of a leader that cannot reach this one, and can reach both.
void FleetService::take(const PeerId& from, const Banner& banner) {
  if (leader_ && leader_->has(banner.leader.id) && from != banner.leader.id) return;
  if (leader_ && from == banner.leader.id && banner.size > 0) {
    leader_->remove(from, false, now());
    book_.stop_awaiting(from);
  }
  const bool links_both = leader_ && leader_->has(from) && banner.unreached == network_.id();
  if (const auto member = network_.contact_of(from);
      member && links_both && !network_.connected(banner.leader.id))
    election_.hand_over_to(*member, now());
  election_.hear(from, banner, now());
}

// Otherwise the peer is told who leads instead.
std::optional<Contact> FleetService::as_member(const PeerId& peer) {
  if (leader_) return peer == network_.id() ? network_.self() : network_.contact_of(peer);
  courier_.send(
      {{peer},
       is_enrolled() ? FleetMessage(Banner{election_.leader()}) : Signal{Signal::Kind::leaves}});
  return std::nullopt;
}

void FleetService::take(const PeerId& from, Join join) {
  if (from != network_.id() && join.is_stepping) book_.stop_awaiting(from);
  if (const auto member = as_member(from))
    leader_->hear(*member, std::move(join), round_trip_to(from, network_), now());
}

void FleetService::take(const PeerId& from, Ready ready) {
  clock_.hear_clock(from, ready.step);
  if (const auto member = as_member(from))
    leader_->hear(*member, std::move(ready), round_trip_to(from, network_), now());
}

void FleetService::take(const PeerId& from, const Welcome& welcome) {
  if (!election_.welcomed_by(from)) return send({{{from}, Signal{Signal::Kind::leaves}}});
  is_welcome_ = true;
  book_.hear(from, welcome);
  clock_.step_begins(welcome.called);
  repeat_notes();
}

void FleetService::take(const PeerId& from, StepCall call) {
  const std::uint64_t step = call.step;
  if (!election_.is_led_by(from)) return send({{{from}, Signal{Signal::Kind::lacks, step}}});
  if (!book_.hear(from, std::move(call))) send_join();
  passed_ = std::max(passed_, step);
  clock_.step_begins(step);
  const CalledStep* const called = book_.find(step);
  if (called == nullptr) return;
  std::vector<Contact> line = called->lineup.successors();
  for (std::size_t i = 0; i < std::min(line.size(), successors_dialed); ++i)
    courier_.reach(line[i]);
  election_.note_successors(std::move(line));
  election_.note_fleet(book_.members().size(), true);
}

void FleetService::take(const PeerId& from, const Seal& seal) {
  if (election_.is_led_by(from)) book_.hear(seal);
}

void FleetService::take(const PeerId& from, const Signal& signal) {
  if (signal.kind == Signal::Kind::leaves && from != network_.id()) return lose(from, false);
  book_.hear(from, signal);
  if (!election_.is_led_by(from)) return;
  if (signal.kind == Signal::Kind::refuses) is_refused_ = true;
  if (signal.kind == Signal::Kind::passed) passed_ = std::max(passed_, signal.step);
  if (signal.kind == Signal::Kind::due) clock_.step_begins(due_ = signal.step);
}

void FleetService::connected(const PeerId& peer) {
  if (!is_enrolled() || network_.is_observer(peer)) return;
  courier_.connected(peer);
  election_.connected(peer, now());
  follow_election();
  if (leader_ || !book_.members().find(peer)) courier_.send({{peer}, election_.banner()});
}

bool FleetService::needs_link_to(const PeerId& peer) const {
  if (leader_) return leader_->has(peer);
  return is_enrolled() && (peer == election_.leader().id || book_.members().find(peer));
}

void FleetService::disconnected(const PeerId& peer, LinkEnd end) {
  lose(peer, end == LinkEnd::lost);
}

void FleetService::lose(const PeerId& peer, bool is_lost) {
  if (leader_) leader_->remove(peer, is_lost, now());
  book_.excuse(peer);
  const bool has_led = election_.is_led_by(peer);
  election_.lost(peer, now());
  follow_election();
  if (leader_ && has_led) leader_->succeed(peer, is_lost, now());
  changed_.set();
}

// --- what leaves ---

void FleetService::send(Letters letters) {
  for (Letter& letter : letters) {
    const bool is_own = std::erase(letter.to, network_.id()) > 0;
    if (!letter.to.empty()) courier_.send(letter);
    if (is_own) own_mail_.push_back(std::move(letter.message));
    changed_.set();
  }
}

void FleetService::send_join() {
  is_welcome_ = false;
  send({{{election_.leader().id}, Join{listens_, is_stepping_, neighbors_, book_.seals()}}});
}

void FleetService::follow_election() {
  Election::Actions actions = election_.take_actions();
  if ((election_.role() == Election::Role::leading) != leader_.has_value()) {
    while_leading_.cancel();
    leader_.reset();
    if (election_.role() == Election::Role::leading) {
      leader_.emplace(plan_, network_.id(), network_.bulk_weight(), network_.loop().random().fork(),
                      book_.heritage(), now());
      while_leading_.spawn(court_other_leaders());
    }
  }
  if (leader_) election_.note_fleet(leader_->size(), leader_->has_called());
  for (const Contact& peer : actions.dial) courier_.reach(peer);
  send(std::move(actions.letters));
  if (actions.joins) send_join();
}

// --- time ---

Time FleetService::lead() {
  bool has_open_step = leader_->is_gathering();
  for (auto& [number, step] : book_.steps()) {
    if (step.is_over() || step.exchange->seal()) continue;
    has_open_step = true;
    if (auto seal = step.exchange->seal_if_due(now())) leader_->seal(step.lineup, *std::move(seal));
  }
  if (const auto member = leader_->better_leader()) election_.hand_over_to(*member, now());
  const bool may_call = !election_.is_yielding() && !is_looking_around();
  leader_->tick({now(), clock_.newest_step_seen(), may_call, has_open_step});
  send(leader_->take_letters());
  if (election_.is_yielding() && (!has_open_step || leader_->is_gathering()) && own_mail_.empty())
    election_.yield(leader_->members(), now());
  if (may_call || leader_->is_gathering()) return leader_->deadline();
  return now() < looks_around_until_ ? looks_around_until_ : Time::max();
}

// A leader takes its own seal before anything else can happen, so it makes only one.
Time FleetService::advance() {
  Time next = Time::max();
  do {
    for (FleetMessage& message : std::exchange(own_mail_, {}))
      std::visit([this](auto& content) { take(network_.id(), std::move(content)); }, message);
    election_.tick(now());
    next = book_.tick();
    if (leader_) next = std::min(next, lead());
    follow_election();
  } while (!own_mail_.empty());
  news_.set();
  news_.reset();
  clock_.clock_moved().set();  // the step to join may have changed
  return std::min(next, election_.deadline());
}

Task<> FleetService::keep_advancing() {
  while (true) {
    advances_at_ = std::max(advance(), now() + Duration{1});
    const Time idle_from = std::max(advances_at_, network_.loop().this_instant());
    changed_.reset();
    co_await changed_.wait_until(advances_at_);
    if (now() - longest_timer_delay > idle_from)
      co_await network_.loop().sleep_for(longest_timer_delay);
  }
}

// A note is repeated, so that a silent leader's link is found out soon.
Task<> FleetService::keep_greeting() {
  while (true) {
    const std::uint64_t step = passed_;
    co_await network_.loop().sleep_for(between_greetings);
    election_.note_self(network_.self());
    courier_.drop_old_mail();
    std::vector<PeerId> peers = strangers();
    network_.loop().random().shuffle(std::span(peers));
    peers.resize(std::min(peers.size(), strangers_greeted));
    send({{std::move(peers), election_.banner()}});
    if (is_welcome_ && passed_ == step) repeat_notes();
  }
}

// Peers behind NAT may be linked only to a helper, so leaders also find each other in the DHT.
Task<> FleetService::court_other_leaders() {
  Presence presence(network_.loop(), directory_, leaders_key_, Bytes(1));
  while (true) {
    presence.news().reset();
    for (const auto& [peer, record] : presence.others()) {
      if (!network_.connected(peer)) courier_.reach(record.publisher);
    }
    const Time again = now() + between_greetings;
    co_await presence.news().wait_until(again);
  }
}

}  // namespace moshpit
