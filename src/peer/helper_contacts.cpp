#include "peer/helper_contacts.hpp"

#include <algorithm>
#include <chrono>
#include <utility>
#include <vector>

#include "net/reachable.hpp"
#include "wire/relay_packet.hpp"

namespace moshpit {
namespace {

using namespace std::chrono_literals;

// Also the time that a visit may take. A restarted helper is back in use after so long.
constexpr Duration between_helper_visits = 2s;
// Longer than a reboot. A helper that comes back later finds the run by its invite.
constexpr Duration helper_forgotten_after = 10min;

}  // namespace

Task<> enter_directory(KademliaDirectory& directory, Contact holder) {
  const std::vector<Contact> known = directory.known_peers();
  if (holder.addresses.empty() || std::ranges::count(known, holder.id, &Contact::id) > 0) co_return;
  std::vector<Contact> entrances{std::move(holder)};
  [[maybe_unused]] const auto entered = co_await directory.bootstrap(std::move(entrances));
}

HelperContacts::HelperContacts(Network& network, Tunnels& tunnels, KademliaDirectory& directory)
    : network_(network), tunnels_(tunnels), directory_(directory), tasks_(network.loop()) {
  tasks_.spawn(notice_helpers());
}

Task<> HelperContacts::notice_helpers() {
  while (true) {
    tunnels_.new_helper().reset();
    for (const PeerId& helper : tunnels_.helpers()) {
      if (kept_.insert(helper).second) tasks_.spawn(keep({helper, {}}));
    }
    co_await tunnels_.new_helper().wait();  // no deadline: most runs have no helper
  }
}

Task<> HelperContacts::keep(Contact helper) {
  Loop& loop = network_.loop();
  Time seen = loop.now();
  while (loop.now() - seen < helper_forgotten_after) {
    const Time next = loop.now() + between_helper_visits;
    if (const auto present = network_.contact_of(helper.id)) helper = *present;
    const auto linked = co_await network_.connect(helper, next);
    note(helper);
    if (linked) seen = loop.now();
    if (linked) co_await visit(helper);
    co_await loop.sleep_until(next);
  }
  kept_.erase(helper.id);
  if (!tunnels_.helpers().empty() && !helper.addresses.empty())
    lost_.erase(helper.addresses.front());
}

void HelperContacts::note(const Contact& helper) {
  if (!helper.addresses.empty()) lost_.insert(helper.addresses.front());
  for (const PeerId& present : tunnels_.helpers()) {
    const Contact contact = network_.contact_of(present).value_or(Contact());
    for (const Address& address : contact.addresses) lost_.erase(address);
  }
}

std::string HelperContacts::trouble() const {
  std::string text;
  for (const Address& address : lost_)
    text += "The helper at " + address.text() + " does not answer. ";
  if (!text.empty()) {
    text += tunnels_.helpers().empty()
                ? "Until you start 'moshpit helper' again, a peer behind NAT averages only with "
                  "peers that have an open port, or that it is connected to directly."
                : "Another helper takes its place.";
  }
  if (!tunnels_.has_seen_damage()) return text;
  return text + (text.empty() ? "" : " ") +
         "Data that came through a helper had been changed, and was discarded: check or replace "
         "that machine.";
}

// A large run's routing table may have no room for the helper, and does not need it.
Task<> HelperContacts::visit(Contact helper) {
  const bool is_small = directory_.known_peers().size() < HelperGuests::limit;
  if (is_small) co_await enter_directory(directory_, helper);
  const auto trains = [this](const Contact& peer) { return !network_.is_observer(peer.id); };
  const auto trainers = std::ranges::count_if(network_.connected_peers(), trains);
  const Contact self = network_.self();
  if (self.relayed && trains(self) && std::cmp_less(trainers, HelperGuests::limit)) {
    co_await meet_guests(helper);
  }
}

Task<> HelperContacts::meet_guests(Contact helper) {
  const Time deadline = network_.loop().now() + between_helper_visits;
  Bytes question;
  const auto bytes = co_await network_.ask(helper, Protocol::relay, question, deadline);
  const auto guests = bytes ? decode_helper_guests(*bytes) : std::nullopt;
  if (!guests) co_return;
  std::vector<Contact> contacts;
  for (const PeerId& guest : guests->peers) contacts.push_back({guest, {}, true});
  co_await missing_among(network_, std::move(contacts));  // dials them
}

}  // namespace moshpit
