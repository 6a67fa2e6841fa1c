#include "wire/net_messages.hpp"

#include <utility>

#include "base/plain_text.hpp"
#include "moshpit/health.hpp"
#include "net.pb.h"
#include "wire/common.hpp"

namespace moshpit {
namespace {

// Where an envelope would end (envelope.hpp).
constexpr std::byte no_kind{0};
constexpr std::uint32_t longest_patience_ms = 60'000;  // more is nonsense from the network

Bytes ended(Bytes opening) {
  opening.push_back(no_kind);
  return opening;
}

std::optional<Opening> read(const wire::Hello& message) {
  Hello hello;
  hello.version = message.version();
  if (hello.version != network_version) return hello;
  const auto run = id_from_wire<RunId>(message.run());
  auto sender = contact_from_wire(message.sender());
  if (!run || !sender || message.proof().size() != hello.proof.size()) return std::nullopt;
  hello.run = *run;
  hello.watch_only = message.watch_only();
  std::memcpy(hello.proof.data(), message.proof().data(), hello.proof.size());
  hello.sender = *std::move(sender);
  hello.outbound_only = message.outbound_only();
  hello.incarnation = message.incarnation();
  hello.dial_number = message.dial_number();
  hello.observer = message.observer();
  hello.helper = message.helper();
  hello.badge = {to_bytes(message.grant()), to_bytes(message.grant_proof()),
                 to_bytes(message.orders()), message.rollback(),
                 plain_text(message.machine(), peer_name_limit)};
  return hello;
}

std::optional<Opening> read(const wire::Refusal& message) {
  const int reason = message.reason();
  const bool is_known = reason != wire::Refusal::UNKNOWN && wire::Refusal::Reason_IsValid(reason);
  if (!is_known) return std::nullopt;
  return Refusal{static_cast<RefusalReason>(reason), message.version(), to_bytes(message.orders())};
}

}  // namespace

Bytes encode(const Hello& hello) {
  wire::Opening opening;
  wire::Hello& message = *opening.mutable_hello();
  message.set_version(hello.version);
  message.set_run(to_wire(hello.run));
  message.set_watch_only(hello.watch_only);
  message.set_proof(std::string(as_text(hello.proof)));
  to_wire(hello.sender, *message.mutable_sender());
  message.set_outbound_only(hello.outbound_only);
  message.set_incarnation(hello.incarnation);
  message.set_dial_number(hello.dial_number);
  message.set_observer(hello.observer);
  message.set_helper(hello.helper);
  message.set_grant(std::string(as_text(hello.badge.grant)));
  message.set_grant_proof(std::string(as_text(hello.badge.proof)));
  message.set_orders(std::string(as_text(hello.badge.orders)));
  message.set_rollback(hello.badge.rollback);
  message.set_machine(hello.badge.machine);
  return ended(serialise(opening));
}

Bytes encode(const Refusal& refusal) {
  wire::Opening opening;
  wire::Refusal& message = *opening.mutable_refusal();
  message.set_reason(static_cast<wire::Refusal::Reason>(refusal.reason));
  message.set_version(refusal.version);
  message.set_orders(std::string(as_text(refusal.orders)));
  return ended(serialise(opening));
}

Bytes encode(const Whereabouts& whereabouts) {
  wire::Whereabouts message;
  to_wire(whereabouts.addresses, *message.mutable_addresses());
  message.set_relayed(whereabouts.relayed);
  message.set_punches(whereabouts.punches);
  message.set_stranded(whereabouts.stranded);
  return serialise(message);
}

Bytes encode(const DialBackQuestion& question) {
  wire::DialBackQuestion message;
  to_wire(question.addresses, *message.mutable_addresses());
  message.set_milliseconds(
      static_cast<std::uint32_t>(question.patience / std::chrono::milliseconds(1)));
  message.set_port(question.port);
  return serialise(message);
}

Bytes encode(const DialBackAnswer& answer) {
  wire::DialBackAnswer message;
  message.set_outcome(answer.reached ? wire::DialBackAnswer::REACHED
                                     : wire::DialBackAnswer::NOT_REACHED);
  for (const Contact& neighbour : answer.neighbours) to_wire(neighbour, *message.add_neighbours());
  if (answer.reached_at) message.set_reached_at(answer.reached_at->text());
  return serialise(message);
}

std::optional<Whereabouts> decode_whereabouts(ByteView bytes) {
  wire::Whereabouts message;
  if (!parse(message, bytes)) return std::nullopt;
  auto addresses = addresses_from_wire(message.addresses());
  if (!addresses) return std::nullopt;
  const bool relayed = message.relayed() && addresses->empty();
  return Whereabouts{*std::move(addresses), relayed, relayed && message.punches(),
                     relayed && message.stranded()};
}

std::optional<DialBackQuestion> decode_dial_back_question(ByteView bytes) {
  wire::DialBackQuestion message;
  if (!parse(message, bytes) || message.milliseconds() > longest_patience_ms) return std::nullopt;
  auto addresses = addresses_from_wire(message.addresses());
  if (!addresses || !std::in_range<std::uint16_t>(message.port())) return std::nullopt;
  return DialBackQuestion{*std::move(addresses), std::chrono::milliseconds(message.milliseconds()),
                          static_cast<std::uint16_t>(message.port())};
}

std::optional<DialBackAnswer> decode_dial_back_answer(ByteView bytes) {
  wire::DialBackAnswer message;
  if (!parse(message, bytes)) return std::nullopt;
  const bool reached = message.outcome() == wire::DialBackAnswer::REACHED;
  if (!reached && message.outcome() != wire::DialBackAnswer::NOT_REACHED) return std::nullopt;
  if (message.neighbours_size() > static_cast<int>(neighbours_limit)) return std::nullopt;
  DialBackAnswer answer{reached};
  if (!message.reached_at().empty()) {
    auto address = Address::parse(message.reached_at());
    if (!address || !reached) return std::nullopt;
    answer.reached_at = *std::move(address);
  }
  for (const wire::Contact& neighbour : message.neighbours()) {
    auto contact = contact_from_wire(neighbour);
    if (!contact) return std::nullopt;
    answer.neighbours.push_back(*std::move(contact));
  }
  return answer;
}

std::optional<Opening> decode_opening(ByteView bytes) {
  wire::Opening opening;
  if (bytes.empty() || bytes.back() != no_kind) return std::nullopt;
  if (!parse(opening, bytes.first(bytes.size() - 1))) return std::nullopt;
  if (opening.has_hello()) return read(opening.hello());
  if (opening.has_refusal()) return read(opening.refusal());
  return std::nullopt;
}

}  // namespace moshpit
