#include <algorithm>

#include "net/network_state.hpp"

namespace moshpit {
namespace {

// A watcher reads a plan and some pages of records at a time.
constexpr std::size_t unread_by_watcher_limit = std::size_t{1} << 20;

}  // namespace

// Answers when the task that holds it is done, also if it was cancelled: the other side counts on
// one answer a question.
struct Network::State::Reply {
  Reply(State& owner, LinkId link_id, std::uint8_t service, std::uint32_t question)
      : state(&owner), link(link_id), protocol(service), id(question) {}
  Reply(Reply&& other) noexcept
      : state(std::exchange(other.state, nullptr)),
        link(other.link),
        protocol(other.protocol),
        id(other.id),
        answer(std::move(other.answer)) {}
  Reply& operator=(Reply&&) = delete;
  ~Reply() {
    if (!state) return;
    const auto asker = state->conversations_.find(link);
    if (asker != state->conversations_.end())
      asker->second->answer(protocol, id, std::move(answer));
  }

  State* state;
  LinkId link;
  std::uint8_t protocol;
  std::uint32_t id;
  Bytes answer;
};

void Network::State::ask(const Contact& to, Protocol protocol, Bytes question,
                         Fulfilment<Result<Bytes>> answer) {
  const auto number = static_cast<std::uint8_t>(protocol);
  if (to.id == credentials.id()) {
    Served* own = served(number);
    if (!own) return answer.fulfil(Bytes());
    own->answers.spawn(answer_self(own->service, std::move(question), std::move(answer)));
    return;
  }
  Conversation* conversation = standing(to.id);
  if (!conversation) {
    dial_to(to).questions.push_back({number, std::move(question), std::move(answer)});
    return;
  }
  put_question(*conversation, {number, std::move(question), std::move(answer)});
}

void Network::State::put_question(Conversation& to, Question question) {
  if (!may_carry(to, question.protocol, question.bytes)) return question.answer.fulfil(Bytes());
  to.ask(question.protocol, std::move(question.bytes), std::move(question.answer));
}

bool Network::State::tell(const PeerId& to, Protocol protocol, Frame message, Priority priority) {
  Conversation* conversation = standing(to);
  if (!conversation || !may_carry(*conversation, static_cast<std::uint8_t>(protocol), {}))
    return false;
  conversation->tell(static_cast<std::uint8_t>(protocol), std::move(message), priority);
  return true;
}

void Network::State::drain(const PeerId& to, std::size_t bytes, Time deadline,
                           Fulfilment<bool> drained) {
  Conversation* conversation = standing(to);
  if (!conversation) return drained.fulfil(false);
  conversation->drain(bytes, deadline, std::move(drained));
}

void Network::State::asked(Conversation& by, std::uint8_t protocol, std::uint32_t id,
                           Bytes question) {
  Served* known = served(protocol);
  const bool watches = by.is_of_watcher();
  if (!known || !may_carry(by, protocol, question) ||
      (watches && by.backlog() > unread_by_watcher_limit))
    return by.answer(protocol, id, {});
  Service& service = known->service;
  Task<Bytes> answering = watches ? service.answer_watcher(by.peer(), std::move(question))
                                  : service.answer(by.theirs().sender, std::move(question));
  known->answers.spawn(send_answer(std::move(answering), Reply(*this, by.id(), protocol, id)));
}

Task<> Network::State::send_answer(Task<Bytes> task, Reply reply) {
  Task<Bytes> answering = std::move(task);  // has ended before the reply is sent, in any case
  Bytes answer = co_await answering;  // no deadline: the asker has one, and stop_serving() ends it
  reply.answer = std::move(answer);
}

Task<> Network::State::answer_self(Service& service, Bytes question,
                                   Fulfilment<Result<Bytes>> answer) {
  Task<Bytes> answering = service.answer(self(), std::move(question));
  Bytes own = co_await answering;  // no deadline: the asker has one, and stop_serving() ends it
  answer.fulfil(std::move(own));
}

void Network::State::told(Conversation& by, std::uint8_t protocol, Bytes message) {
  if (by.is_of_watcher() || !may_carry(by, protocol, {})) return;
  if (protocol == static_cast<std::uint8_t>(Protocol::orders) && !heard_orders(message)) {
    ++counters_.links_refused;
    return close(by.id());
  }
  if (Served* known = served(protocol)) known->service.hear(by.peer(), std::move(message));
}

void Network::State::measured(Conversation& with, Duration sample) {
  if (!with.is_of_watcher()) round_trips_[with.peer()].add(sample);
}

// What is known.

Conversation* Network::State::standing(const PeerId& peer) const {
  const auto link = table_.find(peer);
  return link ? conversations_.at(*link).get() : nullptr;
}

std::optional<Address> Network::State::origin_of(const PeerId& member, std::uint64_t ticket) const {
  if (!standing(member)) return std::nullopt;
  for (const auto& [link, conversation] : conversations_) {
    if (conversation->peer() != member || conversation->ticket() != ticket) continue;
    if (const auto address = Address::parse(conversation->remote())) return *address;
  }
  return std::nullopt;
}

std::vector<Contact> Network::State::connected_peers() const {
  std::vector<Contact> contacts;
  for (const PeerId& peer : table_.peers()) contacts.push_back(standing(peer)->theirs().sender);
  return contacts;
}

std::optional<Duration> Network::State::round_trip(const PeerId& peer) const {
  const auto known = round_trips_.find(peer);
  return known == round_trips_.end() ? std::nullopt : known->second.mean();
}

Duration Network::State::shortest_round_trip(const PeerId& peer) const {
  const auto known = round_trips_.find(peer);
  return known == round_trips_.end() ? Duration{0} : known->second.shortest().value_or(Duration{0});
}

// The median, so that one peer that stood still for a while holds nobody up.
Duration Network::State::usual_round_trip() const {
  std::vector<Duration> measured;
  for (const auto& [peer, round_trip] : round_trips_) {
    if (const auto mean = round_trip.mean()) measured.push_back(*mean);
  }
  if (measured.empty()) return Duration{0};
  const auto middle = measured.begin() + static_cast<std::ptrdiff_t>(measured.size() / 2);
  std::ranges::nth_element(measured, middle);
  return *middle;
}

Duration Network::State::patience(const PeerId& peer) const {
  const auto known = round_trips_.find(peer);
  return known == round_trips_.end() ? RoundTrip().patience() : known->second.patience();
}

Network::Counters Network::State::counters() const {
  Counters all = counters_;
  for (const auto& [link, conversation] : conversations_) {
    all.bytes_sent += conversation->bytes_sent();
    all.bytes_received += conversation->bytes_received();
  }
  return all;
}

}  // namespace moshpit
