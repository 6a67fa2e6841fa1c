#include "peer/helper_peer.hpp"

#include <algorithm>
#include <chrono>
#include <span>
#include <utility>
#include <variant>

#include "peer/helper_contacts.hpp"
#include "peer/network_health.hpp"
#include "wire/meeting_messages.hpp"
#include "wire/train_messages.hpp"

namespace moshpit {
namespace {

using namespace std::chrono_literals;

// As often as a member checks in.
constexpr Duration between_entrance_dials = 2s;
// The network ends a dial by itself; this covers a slow name server as well.
constexpr Duration entrance_dial_takes = 15s;
// Some of those with a link may still be joining, or frozen.
constexpr std::size_t most_asked_for_plan = 4;

}  // namespace

HelperPeer::Desk::Desk(Network& network, Protocol protocol, Answer answer, Answer to_watchers)
    : network_(network),
      protocol_(protocol),
      answer_(std::move(answer)),
      to_watchers_(std::move(to_watchers)) {
  network_.serve(protocol_, *this);
}

Task<Bytes> HelperPeer::Desk::answer(Contact from, Bytes question) {
  return answer_(std::move(from), std::move(question));
}

Task<Bytes> HelperPeer::Desk::answer_watcher(PeerId from, Bytes question) {
  return to_watchers_({from, {}}, std::move(question));
}

HelperPeer::HelperPeer(Loop& loop, Transport& transport, const Credentials& credentials,
                       Options options)
    : loop_(loop),
      options_(std::move(options)),
      network_(loop, transport, credentials,
               {.run = options_.run,
                .secret = options_.secret,
                .observer = true,
                .helper = true,
                .ownership = options_.ownership}),
      dial_back_(network_),
      directory_(network_),
      forwarder_(network_),
      is_self_(options_.entrances.size(), false),
      failures_(options_.entrances.size()),
      meeting_desk_(network_, Protocol::meeting, std::bind_front(&HelperPeer::check_in, this),
                    std::bind_front(&HelperPeer::check_in_watcher, this)),
      plan_desk_(network_, Protocol::train, std::bind_front(&HelperPeer::pass_on_plan, this),
                 std::bind_front(&HelperPeer::pass_on_plan, this)),
      tasks_(loop) {
  dial_back_.watch();
  for (std::size_t i = 0; i < options_.entrances.size(); ++i) tasks_.spawn(keep_linked(i));
  tasks_.spawn(publish_as_helper(network_, directory_, options_.run, options_.name));
}

HelperStatus HelperPeer::status() const {
  HelperStatus status{.bytes_relayed = forwarder_.bytes_forwarded()};
  status.has_run = meeting_point_.has_run(loop_.now());
  status.awaits_final_model = meeting_point_.awaits_final_model();
  if (network_.authority()) status.dismissal = network_.authority()->dismissal(true);
  for (const Address& address : network_.self().addresses) {
    status.addresses.push_back(address.text());
  }
  for (const Contact& peer : network_.connected_peers()) {
    if (network_.is_observer(peer.id)) continue;
    ++status.trainers;
    if (peer.addresses.empty()) ++status.outbound_only;
  }
  if (status.addresses.empty()) {
    status.problem =
        "Other peers cannot connect to this helper: open its port in the firewall. If its public "
        "HOST:PORT differs from the one that it listens on, give it with --advertise.";
  } else if (!network_.connected_to_anybody() && std::ranges::count(is_self_, true) == 0) {
    for (const std::string& failure : failures_) {
      status.problem += (status.problem.empty() || failure.empty() ? "" : " ") + failure;
    }
  }
  return status;
}

Task<Bytes> HelperPeer::check_in(Contact from, Bytes question) {
  const auto said = decode_check_in(question);
  if (!said || said->meeting_point >= is_self_.size()) co_return Bytes();
  recognise(said->meeting_point);
  CheckInAnswer answer = meeting_point_.check_in(from, *said, network_.loop().now());
  if (answer.members.empty()) answer.kept = shelf_.kept();
  co_return encode(answer);
}

Task<Bytes> HelperPeer::check_in_watcher(Contact from, Bytes question) {
  if (!decode_check_in(question)) co_return Bytes();
  co_return encode(meeting_point_.check_in_watcher(from.id, network_.loop().now()));
}

// For a peer that can reach no trainer yet, or only watches.
Task<Bytes> HelperPeer::pass_on_plan(Contact from, Bytes question) {
  const auto asked = decode_train_question(question);
  if (!asked || !std::holds_alternative<PlanQuestion>(*asked)) co_return Bytes();
  question = encode(*asked);  // a watcher's own bytes must not reach a trainer on this link
  std::vector<Contact> trainers = network_.connected_peers();
  std::erase_if(trainers, [&](const Contact& peer) {
    return peer.id == from.id || network_.is_observer(peer.id);
  });
  network_.loop().random().shuffle(std::span(trainers));
  trainers.resize(std::min(trainers.size(), most_asked_for_plan));
  for (const Contact& trainer : trainers) {
    const Time deadline = network_.loop().now() + network_.patience(trainer.id);
    auto plan = co_await network_.ask(trainer, Protocol::train, question, deadline);
    if (plan && !plan->empty()) co_return *std::move(plan);
  }
  co_return Bytes();
}

Task<> HelperPeer::keep_linked(std::size_t entrance) {
  const Address address = options_.entrances[entrance];
  PeerId peer{};
  while (!is_self_[entrance]) {
    if (!network_.connected(peer)) {
      const Time deadline = network_.loop().now() + entrance_dial_takes;
      const auto found = co_await network_.connect_to(address, deadline);
      failures_[entrance] = found ? "" : found.error().message();
      if (found) peer = found->id;
      if (!found && found.error().code() == ErrorCode::invalid_argument) recognise(entrance);
    }
    if (const auto contact = network_.contact_of(peer)) co_await enter_through(*contact);
    co_await network_.loop().sleep_for(between_entrance_dials);
  }
}

// The helper must know its public address before the DHT hands it out.
Task<> HelperPeer::enter_through(Contact peer) {
  const Time deadline = network_.loop().now() + entrance_dial_takes;
  if (std::ranges::count(is_self_, true) == 0) co_await dial_back_.consult(peer, deadline);
  if (directory_.known_peers().empty()) co_await enter_directory(directory_, peer);
}

void HelperPeer::recognise(std::size_t entrance) {
  if (is_self_[entrance]) return;
  is_self_[entrance] = true;
  if (options_.is_reached_at) options_.is_reached_at(options_.entrances[entrance]);
}

}  // namespace moshpit
