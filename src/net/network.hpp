// Network: this peer's links to the other members of the run, and the questions and messages on
// them.
//
// One link a pair, kept between rounds; a link is dialled when somebody needs it. On every new link
// both sides prove that they know the run's secret before anything else is heard. Written once,
// over Transport, for both worlds. Pure parts: link_table.hpp (which link stays), round_trip.hpp
// (how long to wait), pulse.hpp (who is silent), handshake.hpp; conversation.hpp is one link. One
// thread: the loop's.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "base/address.hpp"
#include "base/bytes.hpp"
#include "loop/event.hpp"
#include "loop/task.hpp"
#include "loop/task_group.hpp"
#include "moshpit/result.hpp"
#include "net/authority.hpp"
#include "net/credentials.hpp"
#include "net/link_table.hpp"
#include "net/membership.hpp"
#include "net/transport.hpp"
#include "wire/envelope.hpp"

namespace moshpit {

// Which service a question or message is for. Numbers are part of the wire format.
enum class Protocol : std::uint8_t {
  directory = 1,
  match = 2,
  reduce = 3,
  train = 4,
  shape = 5,
  dial_back = 6,
  census = 7,
  meeting = 8,
  probe = 9,
  relay = 10,
  replica = 11,
  pieces = 12,  // has bulk priority, however short a question or answer is
  bulletin = 13,
  punch = 14,
  sighting = 15,
  proximity = 16,
  extras = 17,
  orders = 18,
  roster = 19,
  rollback = 20,
  fleet = 21,
  shelf = 22,
};

// What a floor above offers to other peers under one protocol number. It outlives the Network or
// calls stop_serving().
class Service {
 public:
  virtual ~Service() = default;

  // Answers a question; an empty answer means "I do not understand". Runs as a task of the Network,
  // also when the asker is gone meanwhile.
  virtual Task<Bytes> answer(Contact from, Bytes question) = 0;

  // Answers a peer that has proven only the watch secret. This is all that such a peer can reach:
  // its link counts nowhere, and its messages are dropped. The default refuses.
  virtual Task<Bytes> answer_watcher(PeerId from, Bytes question);

  // A one-way message. Called from the loop; must not block. Messages of one priority come in the
  // order in which they were sent, except when one link replaces another.
  virtual void hear(const PeerId& from, Bytes message) = 0;

  // A link to this peer opened, perhaps in place of another one. Called from the loop.
  virtual void connected(const PeerId& /*peer*/) {}

  // Whether the link to this peer must stay, however many there are and however long it idles.
  virtual bool needs_link_to(const PeerId& /*peer*/) const { return false; }

  // The last link to this peer closed. Called from the loop.
  virtual void disconnected(const PeerId& peer, LinkEnd end) = 0;
};

// No question, answer or message is longer than message_limit (wire/envelope.hpp).
// Destroying a Network closes its links. Coroutines of others that wait in it are then never
// resumed, not by their deadlines either: it is for their owners to destroy them, before or after.
// Requires: not destroyed by a task of its own.
//
// To itself a peer needs no link: connect() to its own id succeeds, ask() is answered by its own
// service, and everything else behaves as if there were no link.
class Network {
 public:
  Network(Loop& loop, Transport& transport, const Credentials& credentials, Membership membership);
  ~Network();

  Loop& loop();
  Transport& transport();
  const PeerId& id() const;
  const Credentials& credentials() const;
  // This peer, as others should know it: without addresses if it accepts no connections.
  Contact self() const;

  // Where it listens, whether others are told or not; empty if it was to accept no connections.
  std::vector<Address> listening() const;
  // Whether others are told where it listens. Those who have a link to it hear of a change. They
  // are told from the beginning, and never if it was to accept no connections.
  void advertise(bool advertised);
  // As Transport::add_address(), and those who have a link to it hear of it.
  void add_address(Address address);

  // Questions under a protocol that nobody serves get an empty answer.
  void serve(Protocol protocol, Service& service);
  // Cancels the answers under way. Requires: not called by one of them.
  void stop_serving(Protocol protocol);

  // Makes sure that there is a link: uses the one that stands, or dials the contact's addresses one
  // after the other. Several callers at once share one dial. Errors: unreachable; refused if the
  // peer is of another run; incompatible.
  Task<Result<void>> connect(Contact to, Time deadline);

  // As connect, to an address of an invite whose peer id is not known yet.
  // ErrorCode::invalid_argument if it is our own.
  Task<Result<Contact>> connect_to(Address address, Time deadline);

  // While a helper is connected, a peer that cannot be dialled gets a link from `detour`. It may be
  // empty. The other side passes its end to accept().
  using Detour = std::function<std::unique_ptr<Link>(const PeerId&)>;
  void use_detour(Detour detour);
  void accept(std::unique_ptr<Link> link);
  // The same for the dialling end of a link that was made elsewhere.
  void adopt(std::unique_ptr<Link> link);

  // Where the contact is found first, on a connection of its own, which ends at once. Dials all of
  // its addresses at the same time.
  Task<std::optional<Address>> can_dial(Contact to, Time deadline);

  // Asks and waits for the answer; connects first if no link stands. ErrorCode::unreachable if the
  // link closed or no answer came in time, and the errors of connect().
  Task<Result<Bytes>> ask(Contact to, Protocol protocol, Bytes question, Time deadline);

  // Sends a one-way message over a standing link. False if there is none.
  bool tell(const PeerId& to, Protocol protocol, Frame message, Priority priority);

  // Until at most `bytes` wait on the link to this peer. False if the deadline came first or there
  // is no link.
  Task<bool> drained(PeerId to, std::size_t bytes, Time deadline);

  // Bytes that wait on the link to this peer; 0 without one.
  std::size_t backlog(const PeerId& to) const;

  // As the transport's.
  double bulk_weight() const;
  double line_limit() const;

  // Takes leave on every link: returns when the others have read all that was sent to them before,
  // or at the deadline, and then with false. New links are given up as soon as they stand.
  Task<bool> leave(Time deadline);

  // Bytes for this peer that have not arrived yet; nothing if its link does not tell, or there is
  // none.
  std::optional<std::size_t> on_its_way(const PeerId& to);
  // When a frame from this peer that is still coming last came on: over a slow line a large one
  // takes long. Time{} if none is coming, or its link does not tell.
  Time still_coming(const PeerId& from) const;

  bool connected(const PeerId& peer) const;
  bool connected_to_anybody() const;
  // Since when there is no link to anybody, although somebody did not take leave: this peer is cut
  // off, or the others are dead. Nothing if it has links, or all have left.
  std::optional<Time> cut_off_since() const;
  // The last link fell silent, and so did the machine at its other end. If that machine closed the
  // link, or acknowledged what was sent to a frozen process, this peer's own network works.
  bool seems_without_line() const;
  // Peers that have no link, and whose last one ended within the past minute because their machine
  // fell silent. A killed process closes its links instead. No observer counts but the last helper.
  std::vector<Contact> silenced() const;
  // Of a peer that lives, as others have it: whether there is no direct way to it from here. One
  // that was dialled in vain is dialled once more when it is asked about: it may have been dead
  // then.
  bool is_out_of_reach(const Contact& peer);
  // The peers that were lately out of reach, with the addresses that failed. Some may have died.
  std::vector<Contact> unreached() const;
  // Lately somebody did not let this peer in, because another machine takes part with its key.
  bool has_a_double() const;
  // What the peer says of itself, on the link that stands; nothing without one.
  std::optional<Contact> contact_of(const PeerId& peer) const;
  std::vector<Contact> connected_peers() const;
  // Those that are no observers, in ascending order.
  std::vector<PeerId> linked_trainers() const;
  // Whether the peer only watches the run. False for another peer without a link.
  bool is_observer(const PeerId& peer) const;
  // Both are false without a link. A helper is also an observer.
  bool is_helper(const PeerId& peer) const;
  bool is_relayed(const PeerId& peer) const;  // the link goes through helpers
  // Nothing without a link.
  std::optional<Path> path_to(const PeerId& peer) const;
  // The trainers with a link of Path::lan or Path::punched, which lasts without the helper.
  const std::set<PeerId>& introduced() const;
  // From where a further connection of a member comes (handshake.hpp: ticket_of).
  std::optional<Address> origin_of(const PeerId& member, std::uint64_t ticket) const;
  // The other end of the link to the peer; nothing without one.
  std::optional<Address> remote_of(const PeerId& peer) const;
  // The house from which the peer's link comes (listen_address.hpp); empty without one.
  std::string source_of(const PeerId& peer) const;

  // How long to wait for this peer's answer to a small question: from measured round trips, never
  // less than 250 ms and at most 3 s; 1 s for a peer not measured yet.
  Duration patience(const PeerId& peer) const;
  // The smoothed round trip itself; nothing if never measured.
  std::optional<Duration> round_trip(const PeerId& peer) const;
  // Without the queues, or 0.
  Duration shortest_round_trip(const PeerId& peer) const;
  // The median over all connected peers that were measured; 0 if none was.
  Duration usual_round_trip() const;

  // --- in a run that has an owner ---
  // Null in any other.
  const Authority* authority() const;
  // Newer orders go to all linked peers, and end the links of those whom they remove.
  OrderNews hear_orders(ByteView signed_orders);
  // Called after that, wherever the orders came from. It may be empty.
  void on_orders(std::function<void()> listener);
  // The linked trainers and helpers.
  std::vector<RosterEntry> roster() const;

  struct Counters {
    std::uint64_t bytes_sent = 0;  // in frames of members, without the encryption's share
    std::uint64_t bytes_received = 0;
    std::uint64_t links_opened = 0;
    std::uint64_t links_refused = 0;  // wrong run, secret or key, malformed
  };
  Counters counters() const;

 private:
  class State;
  std::unique_ptr<State> state_;
};

}  // namespace moshpit
