#include "fleet/courier.hpp"

#include <functional>

namespace moshpit {
namespace {

constexpr Duration longest_dial = std::chrono::seconds(3);
// The leader has dropped a dead peer before so many dials have failed.
constexpr int failures_of_a_missing_path = 3;
constexpr Duration time_to_write = std::chrono::milliseconds(2);
constexpr Duration failures_are_kept = std::chrono::minutes(1);
// A large fleet's member list takes seconds to reach everybody. If it left at once, no link would
// finish sooner, and all would seem silent.
constexpr std::size_t most_bytes_at_once = 4U << 20U;
constexpr std::size_t bytes_of_a_portion = 1U << 20U;
constexpr Duration longest_portion = std::chrono::seconds(1);
constexpr Duration between_polls = std::chrono::milliseconds(10);

}  // namespace

void Courier::reach(const Contact& peer) {
  if (!peer.is_host() || peer.id == network_.id() || network_.connected(peer.id)) return;
  if (dialing_.insert(peer.id).second) tasks_.spawn(dial(peer));
}

Task<> Courier::dial(Contact peer) {
  const Time deadline = network_.loop().now() + longest_dial;
  [[maybe_unused]] const auto linked = co_await network_.connect(peer, deadline);
  dialing_.erase(peer.id);
  if (network_.connected(peer.id)) co_return;
  Failures& failures = failures_[peer.id];
  failures = {peer, failures.count + 1, network_.loop().now()};
  unreachable_(peer.id);
}

std::size_t Courier::send(const Letter& letter) {
  const SharedBytes bytes(encode(letter.message));
  const auto* const part = std::get_if<StepPart>(&letter.message);
  const bool is_long = letter.to.size() * bytes.view().size() > most_bytes_at_once;
  for (const PeerId& peer : letter.to) {
    if (part != nullptr && part->wants_receipt) {
      tasks_.spawn(send_last(peer, bytes));
    } else if (part == nullptr && (is_long || held_.contains(peer))) {
      hold(peer, bytes);
    } else {
      send_now(peer, bytes, part != nullptr ? Priority::bulk : Priority::control);
    }
  }
  if (!held_.empty() && !std::exchange(sends_held_, true)) tasks_.spawn(send_held());
  return bytes.view().size();
}

void Courier::hold(const PeerId& peer, const SharedBytes& bytes) {
  if (!held_.contains(peer)) held_in_order_.push_back(peer);
  held_[peer].push_back(bytes);
}

Task<> Courier::send_held() {
  while (!held_.empty()) {
    std::vector<PeerId> peers;
    for (std::size_t sent = 0; sent < bytes_of_a_portion && !held_.empty();
         held_in_order_.pop_front()) {
      const auto mail = held_.extract(peers.emplace_back(held_in_order_.front()));
      for (const SharedBytes& bytes : mail.mapped()) {
        send_now(mail.key(), bytes, Priority::control);
        sent += bytes.view().size();
      }
    }
    const Time until = network_.loop().now() + longest_portion;
    while (2 * in_flight_to(peers) > bytes_of_a_portion && network_.loop().now() < until)
      co_await network_.loop().sleep_for(between_polls);
  }
  sends_held_ = false;
}

std::size_t Courier::in_flight_to(const std::vector<PeerId>& peers) {
  std::size_t bytes = 0;
  for (const PeerId& peer : peers)
    bytes += network_.on_its_way(peer).value_or(network_.backlog(peer));
  return bytes;
}

void Courier::send_now(const PeerId& peer, const SharedBytes& bytes, Priority priority) {
  if (peer == network_.id() || network_.tell(peer, Protocol::fleet, {{}, bytes}, priority)) return;
  waiting_.emplace(peer, Mail{network_.loop().now(), bytes, priority});
}

// A link writes all that it has at once. The part that ends a timed upload would leave together
// with the signal that begins it, before the parts on other links.
Task<> Courier::send_last(PeerId peer, SharedBytes bytes) {
  const Time written = network_.loop().this_instant() + time_to_write;
  co_await network_.loop().sleep_until(written);
  send_now(peer, bytes, Priority::bulk);
}

void Courier::connected(const PeerId& peer) {
  failures_.erase(peer);
  const auto [first, end] = waiting_.equal_range(peer);
  for (auto mail = first; mail != end; ++mail)
    network_.tell(peer, Protocol::fleet, {{}, mail->second.bytes}, mail->second.priority);
  waiting_.erase(first, end);
}

void Courier::drop_old_mail() {
  const Time oldest = network_.loop().now() - longest_dial;
  std::erase_if(waiting_, [oldest](const auto& mail) { return mail.second.since < oldest; });
}

std::vector<PeerId> Courier::unreached(const std::function<bool(const PeerId&)>& is_wanted) {
  const Time now = network_.loop().now();
  std::erase_if(failures_, [&](const auto& one) {
    return !is_wanted(one.first) && now > one.second.latest + failures_are_kept;
  });
  std::vector<PeerId> peers;
  for (const auto& [peer, failures] : failures_) {
    if (failures.count < failures_of_a_missing_path || !is_wanted(peer)) continue;
    peers.push_back(peer);
    if (now > failures.latest + longest_dial) reach(failures.peer);
  }
  return peers;
}

}  // namespace moshpit
