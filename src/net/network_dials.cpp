// The part of Network::State that dials: from a contact to a link that stands.
#include <algorithm>
#include <string>

#include "net/network_state.hpp"

namespace moshpit {
namespace {

using namespace std::chrono_literals;

// For one address: a lost SYN is repeated after 1 s, and the encryption's handshake takes two round
// trips more.
constexpr Duration address_limit = 3s;

// Of several addresses the next one is dialled after so long at the latest (RFC 8305, section 5).
constexpr Duration head_start = 250ms;
constexpr int most_greetings = 4;

// A way to a peer that had none may open. It is looked for beside what else goes on.
constexpr Duration dialled_anew_after = 1min;
constexpr Duration forgotten_after = 10min;

Error cannot_dial(const Contact& to) {
  return Error(ErrorCode::unreachable, "Peer " + to.id.brief() +
                                           " is behind NAT or a firewall (outbound-only) and is "
                                           "not connected to this peer: wait until it connects.");
}

Error no_more_dials(const Contact& to) {
  return Error(ErrorCode::unreachable,
               "This peer is leaving and is not connected to peer " + to.id.brief() + " any more.");
}

// The link stood for a moment only: the other side leaves, or this one does.
Error given_up_again(const PeerId& peer) {
  return Error(ErrorCode::unreachable,
               "Peer " + peer.brief() + " was reached, but the connection closed immediately.");
}

// Dials for one peer that go on side by side. The first link counts, the others are given up.
struct Race {
  explicit Race(Loop& loop) : news(loop) {}
  Event news;  // one has ended
  std::size_t under_way = 0;
  std::unique_ptr<Link> link;
  std::optional<Error> failure;  // the one that says most
};

Task<> take_part(Transport& transport, Race& race, Address address, PeerId expected,
                 Time deadline) {
  auto link = co_await transport.dial(address, expected, deadline);
  --race.under_way;
  const bool says_more = !race.failure || race.failure->code() == ErrorCode::unreachable;
  if (!link && says_more) race.failure = link.error();
  if (link) race.link = *std::move(link);
  race.news.set();
}

// Each address is dialled when the one before has failed, or has had its head start. Requires: one.
Task<Result<std::unique_ptr<Link>>> first_link(Loop& loop, Transport& transport, Contact to,
                                               Duration start, Time deadline) {
  Race race(loop);
  TaskGroup dials(loop);
  for (const Address& address : to.addresses) {
    ++race.under_way;
    dials.spawn(take_part(transport, race, address, to.id, deadline));
    co_await race.news.wait_until(loop.now() + start);
    if (race.link) break;
    race.news.reset();
  }
  while (!race.link && race.under_way > 0) {
    co_await race.news.wait();  // no deadline: every dial has one
    race.news.reset();
  }
  if (!race.link) co_return *race.failure;
  co_return std::move(race.link);
}

}  // namespace

Task<> Network::State::dial(Contact to) {
  if (leaving_) to.addresses.clear();
  Result<void> outcome = leaving_ ? no_more_dials(to) : cannot_dial(to);
  if (!to.addresses.empty()) {
    auto reached = co_await reach(to);
    outcome = std::move(reached);
  }
  // Also after a refusal: a private address of another network may lead to another peer here.
  if (!outcome) co_await take_detour(to.id);
  Dial& known = dials_under_way_.at(to.id);
  const auto was_tried = [&to](const Address& one) {
    return std::ranges::count(to.addresses, one);
  };
  std::erase_if(known.addresses, was_tried);
  if (--known.attempts > 0) co_return;  // another one may succeed
  if (!to.addresses.empty() && !is_direct(to.id)) note_dialled_in_vain(to);
  settle(to.id, outcome);
  dials_under_way_.erase(to.id);
}

Task<Result<void>> Network::State::reach(Contact to) {
  const auto others = static_cast<std::int64_t>(to.addresses.size() - 1);
  const Time deadline = loop.now() + address_limit + others * head_start;
  auto link = co_await first_link(loop, transport_, to, head_start, deadline);
  if (!link) co_return link.error();
  const auto contact = co_await greet(*std::move(link));
  if (!contact) co_return contact.error();
  co_return Result<void>();
}

// If this fails too, the failure of the direct dial says more.
Task<> Network::State::take_detour(PeerId to) {
  if (leaving_ || !has_detour() || standing(to)) co_return;
  std::unique_ptr<Link> link = detour_(to);
  [[maybe_unused]] const auto contact = co_await greet(std::move(link));
}

bool Network::State::is_direct(const PeerId& peer) const {
  const Conversation* conversation = standing(peer);
  return conversation && !conversation->is_relayed();
}

void Network::State::note_dialled_in_vain(const Contact& peer) {
  const Time now = loop.now();
  std::erase_if(dialled_in_vain_,
                [now](const auto& one) { return now - one.second.last > forgotten_after; });
  Failure& failure = dialled_in_vain_[peer.id];
  failure.last = now;
  failure.certain = failure.tried_again || standing(peer.id);
  failure.addresses = peer.addresses;
}

// A failure that still matters is repeated every minute.
std::vector<Contact> Network::State::unreached() const {
  std::vector<Contact> peers;
  for (const auto& [peer, failure] : dialled_in_vain_) {
    const bool is_recent = loop.now() - failure.last < 2 * dialled_anew_after;
    if (failure.certain && is_recent) peers.push_back({peer, failure.addresses});
  }
  return peers;
}

bool Network::State::is_out_of_reach(const Contact& peer) {
  const auto found = dialled_in_vain_.find(peer.id);
  if (found == dialled_in_vain_.end() || is_direct(peer.id)) return false;
  Failure& failure = found->second;
  if (!failure.tried_again || loop.now() - failure.last > dialled_anew_after) {
    failure.tried_again = true;
    dial_to(peer);
  }
  return failure.certain;
}

// A peer that hundreds dial at one moment closes some links before their greeting.
Task<> Network::State::dial_for(Address address, Fulfilment<Result<Contact>> done) {
  const Error has_left(ErrorCode::unreachable, "This peer has left the run.");
  for (int tries = 1; !leaving_; ++tries) {
    const Time deadline = loop.now() + address_limit;
    auto link = co_await transport_.dial(address, std::nullopt, deadline);
    if (!link) co_return done.fulfil(link.error());
    auto contact = co_await greet(*std::move(link));
    const bool was_turned_away =
        !contact && contact.error().code() == ErrorCode::unreachable && loop.now() < deadline;
    if (!was_turned_away || tries == most_greetings) co_return done.fulfil(std::move(contact));
    const Duration pause = from_seconds(tries * seconds(head_start) * loop.random().unit());
    co_await loop.sleep_for(pause);
  }
  done.fulfil(has_left);
}

Task<Result<Contact>> Network::State::greet(std::unique_ptr<Link> link) {
  Waiting<Result<Contact>> greeting(loop, std::nullopt);  // the conversation has a limit
  begin(std::move(link), Role::dialler, Fulfilment(greeting));
  auto contact = co_await greeting;
  co_return *std::move(contact);
}

// One wrong address, which anybody may name, must not keep the right one from being tried.
Network::State::Dial& Network::State::dial_to(const Contact& to) {
  Dial& known = dials_under_way_[to.id];
  Contact untried{to.id, {}};
  for (const Address& address : to.addresses) {
    if (std::ranges::count(known.addresses, address) > 0) continue;
    known.addresses.push_back(address);
    untried.addresses.push_back(address);
  }
  if (known.attempts > 0 && untried.addresses.empty()) return known;
  ++known.attempts;
  tasks_.spawn(dial(std::move(untried)));
  return known;
}

// Whoever waits for a link to the peer goes on; the dial itself may still be under way. What counts
// is whether a link stands, wherever it came from.
void Network::State::settle(const PeerId& peer, Result<void> outcome) {
  const auto found = dials_under_way_.find(peer);
  if (found == dials_under_way_.end()) return;
  if (standing(peer)) {
    outcome = {};
  } else if (outcome) {
    outcome = given_up_again(peer);
  }
  auto callers = std::exchange(found->second.callers, {});
  auto questions = std::exchange(found->second.questions, {});
  for (auto& caller : callers) caller.fulfil(outcome);
  for (Question& question : questions) {
    if (!outcome) question.answer.fulfil(outcome.error());
    if (outcome && question.answer.wanted()) put_question(*standing(peer), std::move(question));
  }
}

void Network::State::connect(const Contact& to, Fulfilment<Result<void>> done) {
  if (to.id == credentials.id() || standing(to.id)) return done.fulfil({});
  dial_to(to).callers.push_back(std::move(done));
}

void Network::State::try_addresses(const Contact& to, Time deadline,
                                   Fulfilment<Result<Address>> found) {
  tasks_.spawn(try_all(to, deadline, std::move(found)));
}

// For their own sake: no link comes of it.
Task<> Network::State::try_all(Contact to, Time deadline, Fulfilment<Result<Address>> found) {
  if (to.addresses.empty()) co_return found.fulfil(cannot_dial(to));
  const Duration at_once{0};
  const auto link = co_await first_link(loop, transport_, to, at_once, deadline);
  if (!link) co_return found.fulfil(link.error());
  found.fulfil(Address::parse((*link)->remote()));
}

void Network::State::connect_to(const Address& address, Fulfilment<Result<Contact>> done) {
  tasks_.spawn(dial_for(address, std::move(done)));
}

}  // namespace moshpit
