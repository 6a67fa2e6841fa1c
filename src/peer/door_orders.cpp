// The part of Peer::Door that follows the orders of a run's owner.
#include <algorithm>
#include <array>
#include <chrono>
#include <string>
#include <system_error>
#include <utility>

#include "peer/door.hpp"

namespace moshpit {
namespace {

// For an invite that expires, and for a rollback's checkpoint that another peer may have by now.
constexpr Duration between_looks_at_orders = std::chrono::milliseconds(500);

std::string sentence_of(const Orders& orders) {
  if (orders.number == 0) return "";
  const auto removal = std::ranges::find(orders.removals, orders.number, &Removal::order);
  if (removal != orders.removals.end()) return "The owner removed '" + removal->name + "'";
  if (orders.rollback.order == orders.number) return "The owner rolled the run back";
  if (orders.plan.order == orders.number) return "The owner set the run's plan";
  constexpr std::array verbs{"continued", "paused", "stopped"};
  return std::string("The owner ") + verbs.at(static_cast<std::size_t>(orders.command)) +
         " the run";
}

}  // namespace

void Peer::Door::follow_orders(OrderStore store) {
  keeper_.emplace(participant_->network(), std::move(store), [this] { post_orders(); });
  post_orders();
  tasks_->spawn(watch_expiry());
}

Task<> Peer::Door::watch_expiry() {
  while (true) {
    co_await loop_.loop().sleep_for(between_looks_at_orders);
    post_orders();
  }
}

void Peer::Door::post_orders() {
  const Network& network = participant_->network();
  const Authority& authority = *network.authority();
  const RunCommand command = authority.orders().command;
  auto dismissal = authority.dismissal(network.is_observer(network.id()));
  if (!dismissal && has_fetched_rollback_) dismissal = rolled_back_error();
  const bool leaves = dismissal.has_value();
  owner_.post({command == RunCommand::pause, command == RunCommand::stop, authority.rollback(),
               std::move(dismissal), keeper_->problem(), is_guest(authority.grant()),
               authority.orders().number, sentence_of(authority.orders())});
  if (leaves) leave_soon();
}

// The caller may be in a long evaluation, and the run cannot begin again while this peer is in it.
// If the system has no thread left, the next look tries again.
void Peer::Door::leave_soon() try {
  if (!has_left_ && !leaver_.joinable()) leaver_ = std::jthread([this] { leave(); });
} catch (const std::system_error&) {
  return;
}

// While the run is there, its peers have a newer state than that file.
Task<> Peer::Door::fetch_rollback() {
  while (!has_fetched_rollback_ && !participant_->is_member()) {
    co_await loop_.loop().sleep_for(between_looks_at_orders);
    if (rendezvous_->has_found_run()) continue;
    const bool is_here = co_await keeper_->fetch_rollback();
    has_fetched_rollback_ = is_here && !participant_->is_member();
  }
}

}  // namespace moshpit
