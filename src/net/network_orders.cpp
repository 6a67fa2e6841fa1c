// The part of Network that spreads an owner's orders, and keeps each link within its grant.
#include <variant>

#include "net/network_state.hpp"
#include "wire/train_messages.hpp"

namespace moshpit {

const Authority* Network::authority() const { return state_->authority(); }

OrderNews Network::hear_orders(ByteView signed_orders) {
  return state_->hear_orders(signed_orders);
}

void Network::on_orders(std::function<void()> listener) { state_->on_orders(std::move(listener)); }

std::vector<RosterEntry> Network::roster() const { return state_->roster(); }

OrderNews Network::State::hear_orders(ByteView orders) {
  if (!authority_) return OrderNews::known;
  const OrderNews news = authority_->hear(orders);
  if (news != OrderNews::adopted) return news;
  for (const PeerId& peer : table_.peers()) send_orders(*standing(peer));
  close_void_links();
  if (on_orders_) on_orders_();
  return news;
}

void Network::State::send_orders(Conversation& to) {
  to.tell(static_cast<std::uint8_t>(Protocol::orders), authority_->signed_orders(),
          Priority::control);
}

// Without a farewell, which would let a round in progress send them its results.
void Network::State::close_void_links() {
  std::vector<LinkId> void_links;
  for (const auto& [link, conversation] : conversations_) {
    const std::optional<Grant>& grant = conversation->grant();
    if (conversation->is_greeted() && grant && authority_->objection_to(*grant)) {
      void_links.push_back(link);
    }
  }
  for (const LinkId link : void_links) close(link);
}

// In either direction: a helper that posed as a group's leader or as a donor would be asked.
bool Network::State::may_carry(const Conversation& link, std::uint8_t protocol, ByteView question) {
  if (!link.grant() || link.grant()->role != GrantRole::helper) return true;
  switch (static_cast<Protocol>(protocol)) {
    case Protocol::directory:
    case Protocol::dial_back:
    case Protocol::meeting:
    case Protocol::probe:
    case Protocol::relay:
    case Protocol::sighting:
    case Protocol::orders:
    case Protocol::roster:
      return true;
    case Protocol::train: {
      const auto asked = decode_train_question(question);
      return asked && std::holds_alternative<PlanQuestion>(*asked);
    }
    default:
      return false;
  }
}

std::vector<RosterEntry> Network::State::roster() const {
  std::vector<RosterEntry> entries;
  for (const PeerId& peer : table_.peers()) {
    const Conversation& link = *standing(peer);
    const Hello& hello = link.theirs();
    if (!link.grant() || (hello.observer && !hello.helper)) continue;
    entries.push_back({hello.sender, link.grant()->name, hello.badge.machine, hello.helper});
  }
  return entries;
}

}  // namespace moshpit
