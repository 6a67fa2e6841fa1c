#include "net/network_state.hpp"

#include <algorithm>

namespace moshpit {
namespace {

using namespace std::chrono_literals;

// Two peers that dial each other at the same moment greet within less.
constexpr Duration long_standing = 10s;

// How often the links are looked after: fine enough against the second after which a ping is due.
constexpr Duration tick_interval = 250ms;

// A tick that comes so late means that this process itself did not run.
constexpr Duration pause_limit = 4 * tick_interval;

// Strangers that have not said who they are. Each may make us hold a first frame of 64 KiB.
constexpr std::size_t stranger_limit = 256;

// Several times as long as it takes to find all silent links (pulse.hpp).
constexpr Duration silence_remembered = 1min;

// For questions that anybody alive answers, and with nothing.
constexpr std::uint8_t no_protocol = 0;

// Whoever is refused dials again within minutes: what its user reads must not come and go.
constexpr Duration double_remembered = 5min;

}  // namespace

Network::State::State(Loop& the_loop, Transport& transport, const Credentials& the_credentials,
                      Membership membership)
    : loop(the_loop),
      credentials(the_credentials),
      transport_(transport),
      membership_(std::move(membership)),
      incarnation_(the_loop.random().next()),
      advertised_(!membership_.outbound_only),
      any_ended_(the_loop),
      tasks_(the_loop) {
  if (membership_.ownership) authority_.emplace(*membership_.ownership, credentials);
  tasks_.spawn(accept_links());
  tasks_.spawn(look_after_links());
  tasks_.spawn(bury());
}

// Links before services: an answer that is cancelled now is not worth sending.
Network::State::~State() {
  tasks_.cancel();
  conversations_.clear();
}

Contact Network::State::self() const {
  Contact contact{credentials.id(), {}};
  if (advertised_) contact.addresses = listening();
  contact.relayed = contact.addresses.empty() && (has_detour() || !introduced_.empty());
  contact.punches = contact.relayed && has_detour() && !introduced_.empty() && relayed_.empty();
  contact.stranded = contact.relayed && !has_detour();
  return contact;
}

std::vector<Address> Network::State::listening() const {
  return membership_.outbound_only ? std::vector<Address>() : transport_.addresses();
}

void Network::State::advertise(bool advertised) {
  if (membership_.outbound_only || advertised == advertised_) return;
  advertised_ = advertised;
  tell_whereabouts();
}

void Network::State::add_address(Address address) {
  transport_.add_address(std::move(address));
  tell_whereabouts();
}

void Network::State::tell_whereabouts() {
  const Contact now = self();
  for (auto& [link, conversation] : conversations_) conversation->tell_whereabouts(now);
}

void Network::State::note_link(std::set<PeerId>& linked, const PeerId& peer, bool is_linked) {
  if (linked.contains(peer) == is_linked) return;
  const Contact before = self();
  if (is_linked) linked.insert(peer);
  if (!is_linked) linked.erase(peer);
  if (self() != before) tell_whereabouts();
}

void Network::State::serve(Protocol protocol, Service& service) {
  const auto number = static_cast<std::uint8_t>(protocol);
  MOSHPIT_ASSERT(!services_.contains(number));
  services_.emplace(std::piecewise_construct, std::forward_as_tuple(number),
                    std::forward_as_tuple(service, loop));
}

Network::State::Served* Network::State::served(std::uint8_t protocol) {
  const auto found = services_.find(protocol);
  return found == services_.end() ? nullptr : &found->second;
}

Task<> Network::State::accept_links() {
  bool open = true;
  while (open) {
    auto link = co_await transport_.accept();  // no deadline: somebody dials us or nobody does
    open = link != nullptr;
    if (open) accept(std::move(link));
  }
}

void Network::State::accept(std::unique_ptr<Link> link) {
  if (strangers() >= stranger_limit) turn_a_stranger_out();
  begin(std::move(link), Role::acceptor, {});
}

// The one that came first: a member says who it is at once, and whoever connects only to keep
// others out never does.
void Network::State::turn_a_stranger_out() {
  const auto is_stranger = [](const auto& one) {
    return !one.second->is_greeted() && one.second->role() == Role::acceptor;
  };
  const auto first = std::ranges::find_if(conversations_, is_stranger);
  if (first != conversations_.end()) close(first->first);
}

// Whoever has greeted is a watcher or has a place in the table.
std::size_t Network::State::strangers() const {
  return conversations_.size() - table_.size() - watchers_.size();
}

// The oldest one makes room, and dials again if it is still there.
void Network::State::admit_watcher(LinkId link) {
  if (watchers_.size() == Conversation::most_watchers) close(*watchers_.begin());
  watchers_.insert(link);
}

void Network::State::note_silenced(const Hello& theirs) {
  const Time now = loop.now();
  std::erase_if(silenced_,
                [now](const auto& one) { return now - one.second.second > silence_remembered; });
  const bool counts =
      !theirs.observer || (theirs.helper && helpers_.empty() && introduced_.empty());
  if (counts) silenced_[theirs.sender.id] = {theirs.sender, now};
}

std::vector<Contact> Network::State::silenced() const {
  std::vector<Contact> peers;
  for (const auto& [peer, last] : silenced_) {
    if (loop.now() - last.second <= silence_remembered) peers.push_back(last.first);
  }
  return peers;
}

void Network::State::begin(std::unique_ptr<Link> link, Role role,
                           Fulfilment<Result<Contact>> greeting) {
  Hello hello;
  hello.run = membership_.run;
  hello.sender = self();
  hello.outbound_only = !advertised_;
  hello.incarnation = incarnation_;
  hello.observer = membership_.observer;
  hello.helper = membership_.helper;
  if (role == Role::dialler) hello.dial_number = ++dials_;
  const LinkId id = next_link_++;
  auto conversation =
      std::make_unique<Conversation>(loop, *this, id, std::move(link), role, membership_);
  conversation->begin(std::move(hello), std::move(greeting));
  conversations_.add(id, std::move(conversation));
}

// Whoever is started anew takes the place of its former life. Where that one answers yet there are
// two machines with one key, which would put each other out again and again.
Task<std::optional<RefusalReason>> Network::State::objection(PeerId to, std::uint64_t incarnation) {
  using enum RefusalReason;
  if (to == credentials.id()) co_return incarnation == incarnation_ ? itself : same_key;
  Conversation* known = standing(to);
  const bool may_be_two = known && known->theirs().incarnation != incarnation;
  if (!may_be_two || known->is_bidden_farewell()) co_return std::nullopt;
  Waiting<Result<Bytes>> sign_of_life(loop, loop.now() + RoundTrip::patience_max);
  known->ask(no_protocol, {}, Fulfilment(sign_of_life));
  const auto answer = co_await sign_of_life;
  if (!answer || !*answer) co_return std::nullopt;
  co_return same_key;
}

bool Network::State::has_a_double() const {
  return refused_for_its_key_ && loop.now() - *refused_for_its_key_ < double_remembered;
}

void Network::State::greeted(Conversation& with) {
  if (with.is_of_watcher()) return admit_watcher(with.id());
  const PeerId peer = with.peer();
  const bool dialled = with.role() == Role::dialler;
  const LinkFacts facts{peer,
                        dialled ? credentials.id() : peer,
                        dialled ? with.our_dial_number() : with.theirs().dial_number,
                        with.theirs().incarnation,
                        with.is_relayed(),
                        with.theirs().observer};
  for (LinkId link : table_.outlived(peer, facts.incarnation)) close(link);
  if (Conversation* before = standing(peer); before && is_left_behind(*before, with)) {
    retire(before->id());
  }
  ++counters_.links_opened;
  const auto superfluous = table_.open(with.id(), facts);
  cut_off_since_.reset();
  silenced_.erase(peer);
  if (!with.is_relayed()) dialled_in_vain_.erase(peer);
  if (with.theirs().helper && !with.is_relayed()) note_link(helpers_, peer, true);
  const bool was_introduced = with.path() == Path::lan || with.path() == Path::punched;
  if (was_introduced && !with.theirs().observer) note_link(introduced_, peer, true);
  note_link(relayed_, peer, !is_direct(peer) && !with.theirs().observer);
  if (with.grant()) authority_->note_grant(with.grant()->name, with.theirs().badge.grant);
  if (authority_ && with.theirs().badge.orders != authority_->signed_orders()) send_orders(with);
  if (superfluous) conversations_.at(*superfluous)->say_farewell(leaving_);
  if (leaving_) retire_for_leaving();
  for (auto& [protocol, served] : services_) served.service.connected(peer);
  settle(peer, {});
}

// Whoever dials although a link has stood for long has lost that one: its network has changed, or
// something on the way has forgotten the connection. Here that is found out later.
bool Network::State::is_left_behind(const Conversation& before, const Conversation& by) const {
  const bool was_dialled = by.role() == Role::acceptor;
  const bool has_stood = loop.now() - before.since() > long_standing;
  const bool is_no_worse = before.is_relayed() || !by.is_relayed();
  return before.is_bidden_farewell() || (was_dialled && has_stood && is_no_worse);
}

void Network::State::retire(LinkId link) {
  if (!watchers_.contains(link)) table_.retire(link);
  conversations_.at(link)->say_farewell(leaving_);
}

// Then nothing more may be sent on the link from this side either. But the other one reads on until
// it is told so, and of two peers that dialled each other one often hears that the first link is
// given up before the second is ready: what it had to say in between would be lost.
void Network::State::bidden_farewell(Conversation& by) {
  if (!leaving_ && is_being_replaced(by)) return;
  retire(by.id());
  if (leaving_ && by.farewell_complete()) close(by.id());
}

// It stands, and another link to the peer waits for its greeting. Whoever gave this one up for that
// one has read our Hello there, so its conversation exists.
bool Network::State::is_being_replaced(const Conversation& conversation) const {
  const PeerId& peer = conversation.peer();
  if (table_.find(peer) != conversation.id() || conversation.how_it_ended() == LinkEnd::left)
    return false;
  return std::ranges::any_of(conversations_, [&peer](const auto& other) {
    return !other.second->is_greeted() && other.second->peer() == peer;
  });
}

// Whoever answers the farewell has read everything before it. Answers that are still being thought
// about come out empty.
void Network::State::leave(Fulfilment<bool> parted) {
  leaving_ = true;
  for (auto& [protocol, served] : services_) served.answers.cancel();
  parted_ = std::move(parted);
  retire_for_leaving();
  if (table_.size() == 0) parted_.fulfil(true);
}

// Links to helpers go last, because they carry the farewells on relayed links.
void Network::State::retire_for_leaving() {
  const auto is_relayed = [](const auto& one) { return one.second->is_relayed(); };
  const bool needs_helpers = std::ranges::any_of(conversations_, is_relayed);
  for (const auto& [link, conversation] : conversations_) {
    if (!conversation->is_greeted() || (needs_helpers && conversation->theirs().helper)) continue;
    retire(link);
  }
}

// Where lines are slow the farewell stands behind what was sent before, and the others wait for it.
void Network::State::hang_up() {
  while (!conversations_.empty()) close(conversations_.begin()->first);
}

void Network::State::close(LinkId link) {
  auto found = conversations_.take(link);
  if (!found) return;  // it ended by itself and by our judgement in the same turn of the loop
  Conversation& conversation = **found;
  const LinkEnd end = conversation.how_it_ended();
  ended_.push_back(*std::move(found));
  any_ended_.set();
  const bool is_machine_silent = conversation.fell_silent() && !conversation.is_acknowledged();
  conversation.end();
  if (conversation.refused_them()) ++counters_.links_refused;
  if (conversation.refused_us() == RefusalReason::same_key) refused_for_its_key_ = loop.now();
  counters_.bytes_sent += conversation.bytes_sent();
  counters_.bytes_received += conversation.bytes_received();
  if (leaving_ && conversation.is_relayed()) retire_for_leaving();
  if (watchers_.erase(link) > 0 || !conversation.is_greeted()) return;
  const auto last_end = table_.close(link, end);
  if (leaving_ && table_.size() == 0) parted_.fulfil(true);
  if (!last_end) return;
  const PeerId peer = conversation.peer();
  round_trips_.take(peer);
  for (auto* linked : {&helpers_, &introduced_, &relayed_}) note_link(*linked, peer, false);
  if (last_end == LinkEnd::lost && is_machine_silent) note_silenced(conversation.theirs());
  if (last_end == LinkEnd::lost && !connected_to_anybody()) {
    cut_off_since_ = loop.now();
    // A link that ends with the last helper says nothing about the peer at its other end.
    cut_off_by_silence_ = is_machine_silent || conversation.is_relayed();
  }
  for (auto& [protocol, served] : services_) served.service.disconnected(peer, *last_end);
}

Task<> Network::State::bury() {
  while (true) {
    co_await any_ended_.wait();  // no deadline: links end or they do not
    any_ended_.reset();
    ended_.clear();
  }
}

Task<> Network::State::look_after_links() {
  Time last = loop.now();
  while (true) {
    co_await loop.sleep_for(tick_interval);
    const bool paused = loop.now() - last > pause_limit;
    last = loop.now();
    tick(paused);
  }
}

void Network::State::tick(bool paused) {
  if (transport_.moved()) tell_whereabouts();
  if (authority_) close_void_links();
  std::vector<LinkId> over;
  for (const auto& [link, conversation] : conversations_) {
    if (paused) conversation->excuse();
    if (conversation->is_bidden_farewell()) bidden_farewell(*conversation);
    if (!conversation->tick()) over.push_back(link);
  }
  for (LinkId link : over) close(link);
  // A link to a helper carries other links, and would be dialled again at once.
  const auto idle_since = [this](LinkId link) {
    const Conversation& conversation = *conversations_.at(link);
    return conversation.theirs().helper ? std::nullopt : conversation.idle_since();
  };
  const auto is_guest = [this](LinkId link) {
    return membership_.helper || conversations_.at(link)->theirs().outbound_only;
  };
  const auto is_needed = [this](const PeerId& peer) {
    return std::ranges::any_of(
        services_, [&](const auto& one) { return one.second.service.needs_link_to(peer); });
  };
  for (LinkId link : table_.surplus(loop.now(), idle_since, is_guest, is_needed)) retire(link);
}

}  // namespace moshpit
