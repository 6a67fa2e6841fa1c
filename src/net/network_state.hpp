// Network::State: what a Network is inside. It keeps the links in order, dials, and carries
// questions to the services and answers back. Only network*.cpp see it. One thread: the loop's.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "loop/waiting.hpp"
#include "net/conversation.hpp"
#include "net/link_table.hpp"
#include "net/network.hpp"
#include "net/round_trip.hpp"

namespace moshpit {

class Network::State final : public Conversation::Owner {
 public:
  State(Loop& loop, Transport& transport, const Credentials& credentials, Membership membership);
  ~State() override;

  Contact self() const;
  bool is_observer() const { return membership_.observer; }
  std::vector<Address> listening() const;
  void advertise(bool advertised);
  void add_address(Address address);
  void serve(Protocol protocol, Service& service);
  void stop_serving(Protocol protocol) {
    // Not found any more when its answers are cancelled: each may bring the next question.
    const auto service = services_.extract(static_cast<std::uint8_t>(protocol));
  }

  void use_detour(Detour detour) { detour_ = std::move(detour); }
  void accept(std::unique_ptr<Link> link);
  void adopt(std::unique_ptr<Link> link) { begin(std::move(link), Role::dialler, {}); }
  Transport& transport() { return transport_; }
  const std::set<PeerId>& introduced() const { return introduced_; }
  std::optional<Address> origin_of(const PeerId& member, std::uint64_t ticket) const;

  void connect(const Contact& to, Fulfilment<Result<void>> done);
  void connect_to(const Address& address, Fulfilment<Result<Contact>> done);
  void try_addresses(const Contact& to, Time deadline, Fulfilment<Result<Address>> found);
  void ask(const Contact& to, Protocol protocol, Bytes question, Fulfilment<Result<Bytes>> answer);
  bool tell(const PeerId& to, Protocol protocol, Frame message, Priority priority);
  void leave(Fulfilment<bool> parted);
  void hang_up();
  void drain(const PeerId& to, std::size_t bytes, Time deadline, Fulfilment<bool> drained);
  double bulk_weight() const { return transport_.bulk_weight(); }
  double line_limit() const { return transport_.line_limit(); }

  Conversation* standing(const PeerId& peer) const;
  bool connected_to_anybody() const { return table_.standing() > 0; }
  std::optional<Time> cut_off_since() const { return cut_off_since_; }
  bool seems_without_line() const { return cut_off_since_ && cut_off_by_silence_; }
  std::vector<Contact> silenced() const;
  bool is_out_of_reach(const Contact& peer);
  std::vector<Contact> unreached() const;
  bool is_direct(const PeerId& peer) const;
  bool is_helper(const PeerId& peer) const { return helpers_.contains(peer) && is_direct(peer); }
  bool has_a_double() const;
  std::vector<Contact> connected_peers() const;
  const LinkTable& table() const { return table_; }
  std::optional<Duration> round_trip(const PeerId& peer) const override;
  Duration shortest_round_trip(const PeerId& peer) const;
  Duration usual_round_trip() const;
  Duration patience(const PeerId& peer) const;
  Counters counters() const;

  const Authority* authority() const override { return authority_ ? &*authority_ : nullptr; }
  OrderNews hear_orders(ByteView orders);
  void on_orders(std::function<void()> listener) { on_orders_ = std::move(listener); }
  std::vector<RosterEntry> roster() const;

  Loop& loop;
  const Credentials& credentials;

 private:
  struct Question {
    std::uint8_t protocol;
    Bytes bytes;
    Fulfilment<Result<Bytes>> answer;
  };
  // Those who wait for a link to one peer. Whoever names new addresses begins another attempt.
  struct Dial {
    std::vector<Address> addresses;  // that are being tried
    std::size_t attempts = 0;        // under way
    std::vector<Fulfilment<Result<void>>> callers;
    std::vector<Question> questions;
  };
  struct Served {
    Served(Service& the_service, Loop& the_loop) : service(the_service), answers(the_loop) {}
    Service& service;
    TaskGroup answers;
  };
  struct Reply;

  Task<std::optional<RefusalReason>> objection(PeerId to, std::uint64_t incarnation) override;
  bool heard_orders(ByteView orders) override { return hear_orders(orders) != OrderNews::forged; }
  void greeted(Conversation& with) override;
  void asked(Conversation& by, std::uint8_t protocol, std::uint32_t id, Bytes question) override;
  void told(Conversation& by, std::uint8_t protocol, Bytes message) override;
  void measured(Conversation& with, Duration round_trip) override;
  void bidden_farewell(Conversation& by) override;
  void ended(Conversation& with) override { close(with.id()); }
  bool awaits_another(const PeerId& peer) const override { return !leaving_ && !standing(peer); }

  Task<> accept_links();
  Task<> look_after_links();
  Task<> bury();
  Task<> dial(Contact to);
  Task<Result<void>> reach(Contact to);
  Task<> take_detour(PeerId to);
  Task<Result<Contact>> greet(std::unique_ptr<Link> link);
  Task<> dial_for(Address address, Fulfilment<Result<Contact>> done);
  Task<> try_all(Contact to, Time deadline, Fulfilment<Result<Address>> found);
  Task<> send_answer(Task<Bytes> task, Reply reply);
  Task<> answer_self(Service& service, Bytes question, Fulfilment<Result<Bytes>> answer);

  Dial& dial_to(const Contact& to);
  void note_dialled_in_vain(const Contact& peer);
  void settle(const PeerId& peer, Result<void> outcome);
  void begin(std::unique_ptr<Link> link, Role role, Fulfilment<Result<Contact>> greeting);
  void tell_whereabouts();
  void note_link(std::set<PeerId>& linked, const PeerId& peer, bool is_linked);
  bool has_detour() const { return detour_ && !helpers_.empty() && !membership_.watch_only; }
  void tick(bool paused);
  bool is_being_replaced(const Conversation& conversation) const;
  bool is_left_behind(const Conversation& before, const Conversation& by) const;
  void retire(LinkId link);
  void retire_for_leaving();
  void close(LinkId link);
  std::size_t strangers() const;
  void turn_a_stranger_out();
  void admit_watcher(LinkId link);
  void note_silenced(const Hello& theirs);
  Served* served(std::uint8_t protocol);
  void send_orders(Conversation& to);
  void close_void_links();
  static bool may_carry(const Conversation& link, std::uint8_t protocol, ByteView question);
  void put_question(Conversation& to, Question question);

  Transport& transport_;
  const Membership membership_;
  std::optional<Authority> authority_;
  std::function<void()> on_orders_;
  const std::uint64_t incarnation_;
  bool advertised_;
  std::uint64_t dials_ = 0;
  LinkId next_link_ = 0;

  Detour detour_;
  std::set<PeerId> helpers_;  // with a link
  std::set<PeerId> introduced_;
  std::set<PeerId> relayed_;  // trainers

  LinkTable table_;
  FlatMap<PeerId, RoundTrip> round_trips_;
  FlatMap<LinkId, std::unique_ptr<Conversation>> conversations_;
  // The links of Conversation::is_of_watcher(). They are not in the table.
  std::set<LinkId> watchers_;
  // Ended, and to be destroyed when none of their own tasks is running.
  std::vector<std::unique_ptr<Conversation>> ended_;
  Event any_ended_;
  std::optional<Time> cut_off_since_;
  bool cut_off_by_silence_ = false;
  std::map<PeerId, std::pair<Contact, Time>> silenced_;  // and when
  std::map<PeerId, Dial> dials_under_way_;
  struct Failure {
    Time last{};
    bool tried_again = false;  // when it was known to live
    bool certain = false;      // and that failed, too
    std::vector<Address> addresses{};
  };
  std::map<PeerId, Failure> dialled_in_vain_;
  std::optional<Time> refused_for_its_key_;  // when this peer was, last
  bool leaving_ = false;
  Fulfilment<bool> parted_;  // when the last link is closed after that
  Counters counters_;        // bytes of links that are closed
  std::map<std::uint8_t, Served> services_;
  TaskGroup tasks_;
};

}  // namespace moshpit
