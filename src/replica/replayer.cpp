#include "replica/replayer.hpp"

#include <algorithm>
#include <chrono>
#include <span>
#include <utility>

namespace moshpit {
namespace {

constexpr std::size_t most_members_asked = 8;
constexpr Duration between_polls = std::chrono::milliseconds(40);
// If nobody answers in time, the questions may wait in this peer's uplink, as behind the handshakes
// after an outage. Giving up would make all members stop for a merge.
constexpr Duration time_for_own_queue = std::chrono::seconds(3);
// A dead peer is found out by its link.
constexpr Duration longest_answer = std::chrono::minutes(10);

}  // namespace

std::vector<PeerId> members_to_ask(Network& network) {
  std::vector<PeerId> members = network.linked_trainers();
  network.loop().random().shuffle(std::span(members));
  members.resize(std::min(members.size(), most_members_asked));
  return members;
}

Task<Bytes> ask_member(Network& network, PeerId member, ReplicaQuestion question) {
  const std::optional<Contact> contact = network.contact_of(member);
  if (!contact) co_return Bytes();
  const bool is_bulk = question.kind == ReplicaQuestion::Kind::sync;
  const Protocol protocol = is_bulk ? Protocol::pieces : Protocol::replica;
  const Time deadline = network.loop().now() + longest_answer;
  Bytes bytes = encode(question);
  auto answer = co_await network.ask(*contact, protocol, std::move(bytes), deadline);
  co_return answer ? *std::move(answer) : Bytes();
}

Replayer::Replayer(Network& network, const ReplicaLayout& layout, Replay::Start start,
                   std::function<std::vector<PeerId>()> neighbors)
    : network_(network),
      replay_(layout, std::move(start)),
      neighbors_(std::move(neighbors)),
      news_(network.loop()),
      tasks_(network.loop()) {}

Task<bool> Replayer::find_donor() {
  Loop& loop = network_.loop();
  Time deadline = loop.now();
  for (const PeerId& member : members_to_ask(network_)) {
    deadline = std::max(deadline, loop.now() + network_.patience(member));
    if (polled_.size() >= most_members_asked) continue;
    if (polled_.insert(member).second) tasks_.spawn(poll(member));
  }
  look_at_site();
  unheard_ = polled_;
  const std::size_t asked = unheard_.size();
  while (!replay_.has_donor() && !unheard_.empty()) {
    const bool are_all_late = unheard_.size() == asked;
    if (loop.now() >= deadline + (are_all_late ? time_for_own_queue : Duration{0})) break;
    co_await await_news();
  }
  co_return replay_.has_donor();
}

void Replayer::look_at_site() {
  std::vector<PeerId> neighbors = neighbors_();
  for (const PeerId& neighbor : neighbors) {
    if (polled_.insert(neighbor).second) tasks_.spawn(poll(neighbor));
  }
  replay_.set_neighbors(std::move(neighbors));
}

Task<> Replayer::await_news() {
  news_.reset();
  const Time deadline = network_.loop().now() + between_polls;
  co_await news_.wait_until(deadline);
}

Task<> Replayer::poll(PeerId member) {
  while (network_.connected(member)) {
    const ReplicaQuestion question = replay_.head_question(network_.loop().now());
    const Bytes answer = co_await ask_member(network_, member, question);
    auto head = decode_replica_head(answer);
    const Time now = network_.loop().now();
    if (head && head->pieces_downloaded && replay_.is_neighbor(member))
      replay_.hear_of_neighbor(*head->pieces_downloaded, member < network_.id(), now);
    replay_.hear(member, std::move(head), now);
    unheard_.erase(member);
    go_on();
    co_await network_.loop().sleep_for(between_polls);
  }
  replay_.hear(member, std::nullopt, network_.loop().now());
  polled_.erase(member);
}

Task<> Replayer::fetch_results(PeerId donor, ReplicaQuestion question) {
  const Bytes answer = co_await ask_member(network_, donor, question);
  replay_.answered(donor, question, answer);
  go_on();
}

Task<> Replayer::fetch_whole(PeerId donor, ReplicaQuestion question) {
  question.insists = replay_.is_neighbor(donor);  // a chain might leave the site
  PieceFetcher::Request request{network_.contact_of(donor).value_or(Contact{donor, {}}),
                                network_.loop().now() + longest_answer};
  request.question = [question](bool insists) mutable {
    question.insists = question.insists || insists;
    return encode(question);
  };
  request.take_passed_on = [this, donor, question](const Bytes& piece) {
    return replay_.passed_on(donor, question, piece);
  };
  const auto answer = co_await fetcher_.fetch(std::move(request));
  if (answer) replay_.answered(donor, question, *answer ? ByteView(**answer) : ByteView());
  go_on();
}

void Replayer::go_on() {
  news_.set();
  const Time now = network_.loop().now();
  // The usual round trip includes this replay's own queue, and would make it ever longer.
  Duration round_trip{0};
  for (const PeerId& member : polled_)
    round_trip = std::max(round_trip, network_.shortest_round_trip(member));
  for (const auto& [donor, question] : replay_.questions(round_trip, now)) {
    tasks_.spawn(question.step ? fetch_results(donor, question) : fetch_whole(donor, question));
  }
}

}  // namespace moshpit
