#include "net/network.hpp"

#include <utility>

#include "loop/waiting.hpp"
#include "net/listen_address.hpp"
#include "net/network_state.hpp"

namespace moshpit {
namespace {

Error too_late(const PeerId& peer, const char* what) {
  return Error(ErrorCode::unreachable, "Peer " + peer.brief() + " " + what + " in time.");
}

}  // namespace

Task<Bytes> Service::answer_watcher(PeerId /*from*/, Bytes /*question*/) { co_return Bytes(); }

Network::Network(Loop& loop, Transport& transport, const Credentials& credentials,
                 Membership membership)
    : state_(std::make_unique<State>(loop, transport, credentials, std::move(membership))) {}

Network::~Network() = default;

Loop& Network::loop() { return state_->loop; }
Transport& Network::transport() { return state_->transport(); }
const PeerId& Network::id() const { return state_->credentials.id(); }
const Credentials& Network::credentials() const { return state_->credentials; }
Contact Network::self() const { return state_->self(); }
std::vector<Address> Network::listening() const { return state_->listening(); }
void Network::advertise(bool advertised) { state_->advertise(advertised); }
void Network::add_address(Address address) { state_->add_address(std::move(address)); }

void Network::serve(Protocol protocol, Service& service) { state_->serve(protocol, service); }
void Network::stop_serving(Protocol protocol) { state_->stop_serving(protocol); }

// Whoever waits here touches nothing of the Network afterwards: it may be gone.

Task<Result<void>> Network::connect(Contact to, Time deadline) {
  Waiting<Result<void>> link(state_->loop, deadline);
  state_->connect(to, Fulfilment(link));
  auto outcome = co_await link;
  if (!outcome) co_return too_late(to.id, "was not reached");
  co_return *std::move(outcome);
}

Task<Result<Contact>> Network::connect_to(Address address, Time deadline) {
  Waiting<Result<Contact>> contact(state_->loop, deadline);
  state_->connect_to(address, Fulfilment(contact));
  auto outcome = co_await contact;
  if (!outcome) {
    co_return Error(ErrorCode::unreachable,
                    "No peer completed the handshake at " + address.text() + " in time.");
  }
  co_return *std::move(outcome);
}

void Network::use_detour(Detour detour) { state_->use_detour(std::move(detour)); }
void Network::accept(std::unique_ptr<Link> link) { state_->accept(std::move(link)); }
void Network::adopt(std::unique_ptr<Link> link) { state_->adopt(std::move(link)); }

Task<std::optional<Address>> Network::can_dial(Contact to, Time deadline) {
  Waiting<Result<Address>> found(state_->loop, deadline);
  state_->try_addresses(to, deadline, Fulfilment(found));
  auto outcome = co_await found;
  if (!outcome || !*outcome) co_return std::nullopt;
  co_return **std::move(outcome);
}

Task<Result<Bytes>> Network::ask(Contact to, Protocol protocol, Bytes question, Time deadline) {
  Waiting<Result<Bytes>> answer(state_->loop, deadline);
  state_->ask(to, protocol, std::move(question), Fulfilment(answer));
  auto outcome = co_await answer;
  if (!outcome) co_return too_late(to.id, "did not answer");
  co_return *std::move(outcome);
}

bool Network::tell(const PeerId& to, Protocol protocol, Frame message, Priority priority) {
  return state_->tell(to, protocol, std::move(message), priority);
}

Task<bool> Network::drained(PeerId to, std::size_t bytes, Time deadline) {
  Waiting<bool> done(state_->loop, deadline);
  state_->drain(to, bytes, deadline, Fulfilment(done));
  auto in_time = co_await done;
  co_return in_time.value_or(false);
}

std::size_t Network::backlog(const PeerId& to) const {
  const Conversation* conversation = state_->standing(to);
  return conversation ? conversation->backlog() : 0;
}

double Network::bulk_weight() const { return state_->bulk_weight(); }
double Network::line_limit() const { return state_->line_limit(); }

Task<bool> Network::leave(Time deadline) {
  Waiting<bool> parted(state_->loop, deadline);
  state_->leave(Fulfilment(parted));
  auto in_time = co_await parted;
  if (!in_time) state_->hang_up();
  co_return in_time.has_value();
}

std::optional<std::size_t> Network::on_its_way(const PeerId& to) {
  Conversation* conversation = state_->standing(to);
  return conversation ? conversation->on_its_way() : std::nullopt;
}

Time Network::still_coming(const PeerId& from) const {
  const Conversation* conversation = state_->standing(from);
  return conversation ? conversation->still_coming() : Time{};
}

bool Network::connected(const PeerId& peer) const { return state_->table().find(peer).has_value(); }
bool Network::connected_to_anybody() const { return state_->connected_to_anybody(); }
std::optional<Time> Network::cut_off_since() const { return state_->cut_off_since(); }
bool Network::seems_without_line() const { return state_->seems_without_line(); }
std::vector<Contact> Network::silenced() const { return state_->silenced(); }
bool Network::is_out_of_reach(const Contact& peer) { return state_->is_out_of_reach(peer); }
std::vector<Contact> Network::unreached() const { return state_->unreached(); }
bool Network::has_a_double() const { return state_->has_a_double(); }
std::optional<Contact> Network::contact_of(const PeerId& peer) const {
  const Conversation* conversation = state_->standing(peer);
  return conversation ? std::optional(conversation->theirs().sender) : std::nullopt;
}

std::vector<Contact> Network::connected_peers() const { return state_->connected_peers(); }
std::vector<PeerId> Network::linked_trainers() const { return state_->table().trainers(); }
bool Network::is_observer(const PeerId& peer) const {
  if (peer == id()) return state_->is_observer();
  const Conversation* conversation = state_->standing(peer);
  return conversation && conversation->theirs().observer;
}

bool Network::is_helper(const PeerId& peer) const { return state_->is_helper(peer); }
bool Network::is_relayed(const PeerId& peer) const { return state_->table().is_relayed(peer); }

std::optional<Path> Network::path_to(const PeerId& peer) const {
  const Conversation* conversation = state_->standing(peer);
  return conversation ? std::optional(conversation->path()) : std::nullopt;
}

const std::set<PeerId>& Network::introduced() const { return state_->introduced(); }

std::optional<Address> Network::origin_of(const PeerId& member, std::uint64_t ticket) const {
  return state_->origin_of(member, ticket);
}

std::optional<Address> Network::remote_of(const PeerId& peer) const {
  const Conversation* conversation = state_->standing(peer);
  const auto address = Address::parse(conversation ? conversation->remote() : "");
  return address ? std::optional(*address) : std::nullopt;
}

std::string Network::source_of(const PeerId& peer) const {
  const auto address = remote_of(peer);
  return address ? house_of(address->host) : "";
}

Duration Network::patience(const PeerId& peer) const { return state_->patience(peer); }
std::optional<Duration> Network::round_trip(const PeerId& peer) const {
  return state_->round_trip(peer);
}
Duration Network::shortest_round_trip(const PeerId& peer) const {
  return state_->shortest_round_trip(peer);
}
Duration Network::usual_round_trip() const { return state_->usual_round_trip(); }
Network::Counters Network::counters() const { return state_->counters(); }

}  // namespace moshpit
