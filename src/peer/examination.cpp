#include "peer/examination.hpp"

#include <algorithm>
#include <chrono>
#include <map>
#include <utility>

#include "directory/kademlia.hpp"
#include "loop/task_group.hpp"
#include "moshpit/meeting.hpp"
#include "net/bandwidth_probe.hpp"
#include "net/dial_back.hpp"
#include "net/puncher.hpp"
#include "net/tunnels.hpp"
#include "peer/standings.hpp"
#include "transfer/catch_up.hpp"
#include "wire/meeting_messages.hpp"

namespace moshpit {
namespace {

// The network ends a dial by itself; this also covers a slow name server, and a large plan.
constexpr Duration examination_timeout = std::chrono::seconds(15);
// A meeting point names the members that check in after its visitor, which each does within 2 s.
constexpr int check_ins_to_find_a_run = 6;
constexpr Duration between_looks_for_a_run = std::chrono::milliseconds(500);

constexpr Duration first_punch_takes = std::chrono::seconds(5);

// A large run would give a long report, and notice the probes.
constexpr std::size_t most_peers_examined = 16;
constexpr std::size_t most_peers_measured = 4;
// The shortest counts, because a busy machine delays some.
constexpr int round_trips_timed = 4;
// As many as a joining peer asks.
constexpr std::size_t most_dial_backs = 3;

class Examiner {
 public:
  Examiner(Network& network, Invite invite)
      : network_(network), invite_(std::move(invite)), directory_(network) {}

  Task<Examination> run() {
    co_await dial_addresses();
    co_await ask_for_the_plan();
    if (is_premade(invite_)) co_await visit_meeting_points();
    if (found_.plan) co_await list_members();
    co_await dial_peers();
    if (!invite_.watch_only) co_await ask_for_dial_backs();
    if (!invite_.watch_only) co_await measure_peers();
    co_return std::move(found_);
  }

 private:
  Time deadline() { return network_.loop().now() + examination_timeout; }

  void add(const Contact& contact) {
    const auto is_it = [&](const ExaminedPeer& peer) { return peer.contact.id == contact.id; };
    const bool has_room = found_.peers.size() < most_peers_examined;
    if (has_room && std::ranges::none_of(found_.peers, is_it)) found_.peers.push_back({contact});
  }

  Task<> dial_addresses() {
    for (const std::string& text : invite_.addresses) {
      if (auto address = Address::parse(text)) found_.addresses.push_back({*std::move(address)});
    }
    TaskGroup dials(network_.loop());
    for (std::size_t i = 0; i < found_.addresses.size(); ++i) dials.spawn(dial_address(i));
    co_await dials.join();  // each dial has a deadline
    for (const auto& [index, contact] : answering_) add(contact);
  }

  Task<> dial_address(std::size_t index) {
    ExaminedAddress& examined = found_.addresses[index];
    const Time until = deadline();
    const auto contact = co_await network_.connect_to(examined.address, until);
    if (contact) answering_.emplace(index, *contact);
    if (!contact) examined.failure = contact.error();
  }

  Task<> ask_for_the_plan() {
    for (; asked_for_plan_ < found_.peers.size() && !found_.plan; ++asked_for_plan_) {
      const Contact peer = found_.peers[asked_for_plan_].contact;
      const Time until = deadline();
      const auto answer = co_await fetch_plan(network_, peer, until);
      if (!answer) continue;
      found_.plan = answer->plan;
      found_.step = answer->clock;
      places_ = answer->plan.grid.places();
      for (const Shape& shape : answer->shapes) places_ = std::max(places_, shape.grid.places());
    }
  }

  Task<> visit_meeting_points() {
    for (int i = 0; i < check_ins_to_find_a_run && !found_.plan && !answering_.empty(); ++i) {
      if (i > 0) co_await network_.loop().sleep_for(between_looks_for_a_run);
      TaskGroup visits(network_.loop());
      for (const auto& [index, contact] : answering_) visits.spawn(check_in(index, contact));
      co_await visits.join();  // each question has a deadline
      co_await ask_for_the_plan();
    }
  }

  Task<> check_in(std::size_t index, Contact point) {
    Bytes question = encode(CheckIn{.meeting_point = static_cast<std::uint32_t>(index)});
    const Time until = network_.loop().now() + network_.patience(point.id);
    const auto bytes = co_await network_.ask(point, Protocol::meeting, std::move(question), until);
    const auto answer = bytes ? decode_check_in_answer(*bytes) : std::nullopt;
    if (!answer) co_return;
    for (const Contact& member : answer->members) add(member);
  }

  // Helpers publish no progress, but hold records.
  Task<> list_members() {
    std::vector<Contact> known = network_.connected_peers();
    const auto entered = co_await directory_.bootstrap(std::move(known));
    if (!entered) co_return;
    Standings standings(network_.loop(), directory_, invite_.run);
    auto all = co_await standings.all(places_);
    std::erase_if(all, [](const Standing& standing) { return standing.progress.left; });
    found_.trainers = all.size();
    for (const Contact& holder : directory_.known_peers()) add(holder);
    for (const Standing& standing : all) {
      add(standing.member);
      found_.step = std::max(found_.step, standing.progress.step);
    }
  }

  // Peers that wait for a meeting point have dialled this one, if it has that address.
  Task<> dial_peers() {
    for (const Contact& linked : network_.connected_peers()) add(linked);
    TaskGroup dials(network_.loop());
    for (ExaminedPeer& peer : found_.peers) dials.spawn(dial_peer(peer));
    co_await dials.join();  // each dial has a deadline
  }

  Task<> dial_peer(ExaminedPeer& peer) {
    const Time until = deadline();
    const auto linked = co_await network_.connect(peer.contact, until);
    const PeerId id = peer.contact.id;
    const auto as_it_says = network_.contact_of(id);
    if (!linked || !as_it_says) co_return;
    peer.contact = *as_it_says;
    peer.reached = true;
    if (network_.is_observer(id)) peer.kind = PeerKind::observer;
    if (network_.is_helper(id)) peer.kind = PeerKind::helper;
    const Time punched_by = network_.loop().now() + first_punch_takes;
    while (network_.is_relayed(id) && network_.loop().now() < punched_by) {
      co_await network_.loop().sleep_for(between_looks_for_a_run);
    }
    peer.path = network_.path_to(id).value_or(Path::relayed);
    for (int i = 0; i < round_trips_timed; ++i) co_await time_round_trip(peer);
  }

  // Every peer answers at once that it does not understand this question, also to a watcher.
  Task<> time_round_trip(ExaminedPeer& peer) {
    const Time began = network_.loop().now();
    const Time until = began + network_.patience(peer.contact.id);
    Bytes question(1);
    const auto answer = co_await network_.ask(peer.contact, Protocol::probe, question, until);
    const Duration took = network_.loop().now() - began;
    if (answer) peer.round_trip = std::min(took, peer.round_trip.value_or(took));
  }

  // Those outside of this machine's network come first: they say more.
  Task<> ask_for_dial_backs() {
    if (network_.listening().empty()) co_return;
    std::vector<Contact> witnesses;
    for (const ExaminedPeer& peer : found_.peers) {
      if (peer.reached && can_judge(network_, peer.contact.id)) witnesses.push_back(peer.contact);
    }
    put_outsiders_first(network_, witnesses);
    witnesses.resize(std::min(witnesses.size(), most_dial_backs));
    TaskGroup questions(network_.loop());
    for (const Contact& witness : witnesses) questions.spawn(ask_for_dial_back(witness));
    co_await questions.join();  // each question has a deadline
  }

  Task<> ask_for_dial_back(Contact witness) {
    const Time until = deadline();
    const auto answer = co_await ask_to_dial_back(network_, std::move(witness), until);
    if (answer) found_.dial_backs.push_back(answer->reached_at);
  }

  // One after the other, because they share this machine's link.
  Task<> measure_peers() {
    std::size_t measured = 0;
    for (ExaminedPeer& peer : found_.peers) {
      if (!peer.reached || peer.kind == PeerKind::observer) continue;
      if (++measured > most_peers_measured) break;
      const auto up = co_await measure_bandwidth(network_, peer.contact, ProbeDirection::upload);
      const auto down =
          co_await measure_bandwidth(network_, peer.contact, ProbeDirection::download);
      peer.upload = up;
      peer.download = down;
      if (up == 0 && down == 0 && measured > 1) break;  // each failure takes seconds
    }
  }

  Network& network_;
  Invite invite_;
  Tunnels tunnels_{network_};
  Puncher puncher_{network_};
  KademliaDirectory directory_;
  Examination found_;
  std::map<std::size_t, Contact> answering_;  // by the index of the address in the invite
  std::size_t asked_for_plan_ = 0;            // of the peers
  std::uint64_t places_ = 1;
};

}  // namespace

Task<Examination> examine(Network& network, Invite invite) {
  network.advertise(false);
  Examiner examiner(network, std::move(invite));
  auto found = co_await examiner.run();
  co_return found;
}

}  // namespace moshpit
