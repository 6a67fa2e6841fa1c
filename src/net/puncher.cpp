#include "net/puncher.hpp"

#include <chrono>
#include <utility>
#include <vector>

#include "net/handshake.hpp"

namespace moshpit {
namespace {

// Each has time for one lost SYN on a congested link.
constexpr Duration showing_takes = std::chrono::seconds(3);
constexpr Duration punching_takes = std::chrono::seconds(4);
constexpr Duration between_punches = std::chrono::seconds(1);
// A SYN that the other peer sends before the opening one has left gets a reset.
constexpr Duration opening_takes = std::chrono::milliseconds(20);

// Each takes three sockets here, and one at the helper.
constexpr std::size_t most_offers = 8;
constexpr std::size_t most_answered = 32;

}  // namespace

Puncher::Puncher(Network& network)
    : network_(network), answered_(network.loop()), tasks_(network.loop()) {
  network_.serve(Protocol::punch, *this);
}

Puncher::~Puncher() { network_.stop_serving(Protocol::punch); }

void Puncher::connected(const PeerId& peer) {
  const bool leads = network_.id() < peer && network_.is_relayed(peer);
  if (leads && improving_.insert(peer).second) tasks_.spawn(improve_path(peer));
}

Task<> Puncher::improve_path(PeerId peer) {
  Loop& loop = network_.loop();
  while (network_.is_relayed(peer)) {
    const auto attempt = offers_ < most_offers ? budget_.take(peer, loop.now()) : std::nullopt;
    if (attempt) {
      ++offers_;
      co_await offer(peer, *attempt);
      --offers_;
    }
    co_await loop.sleep_for(between_punches);
  }
  improving_.erase(peer);
}

// The other peer may lack a link to one of them.
PeerId Puncher::helper_for(std::uint32_t attempt) const {
  std::vector<Contact> helpers = network_.connected_peers();
  std::erase_if(helpers, [this](const Contact& one) {
    return !network_.is_helper(one.id) || network_.path_to(one.id) != Path::direct;
  });
  return helpers.empty() ? PeerId() : helpers[(attempt + 1) / 2 % helpers.size()].id;
}

Task<> Puncher::offer(PeerId peer, std::uint32_t attempt) {
  const PeerId helper = helper_for(attempt);
  auto shown = co_await show_port(helper, attempt);
  if (!shown || !network_.is_relayed(peer)) co_return;
  const Contact other{peer, {}};
  const Time deadline = network_.loop().now() + 2 * showing_takes;
  const Bytes question = encode(shown->offer);
  const auto answer = co_await network_.ask(other, Protocol::punch, question, deadline);
  const auto theirs = answer ? decode_punch_offer(*answer) : std::nullopt;
  if (!theirs || theirs->helper != helper) co_return;
  const auto planned = co_await plan(peer, *theirs, false);
  if (planned) co_await punch(std::move(shown), *planned);
}

Task<Bytes> Puncher::answer(Contact from, Bytes question) {
  const auto theirs = decode_punch_offer(question);
  const bool is_welcome = network_.is_relayed(from.id) && answered_.running() < most_answered;
  if (!theirs || !is_welcome || !budget_.take(from.id, network_.loop().now())) co_return Bytes();
  const auto planned = co_await plan(from.id, *theirs, true);
  if (!planned) co_return Bytes();
  auto shown = co_await show_port(theirs->helper, theirs->attempt);
  if (!shown) co_return Bytes();
  Bytes own = encode(shown->offer);
  answered_.spawn(punch(std::move(shown), *planned));
  co_await network_.loop().sleep_for(opening_takes);
  co_return own;
}

Task<std::unique_ptr<Puncher::ShownPort>> Puncher::show_port(PeerId helper, std::uint32_t attempt) {
  const auto address = network_.remote_of(helper);
  if (!address || network_.path_to(helper) != Path::direct) co_return nullptr;
  std::unique_ptr<PunchPort> port = network_.transport().open_port(*address);
  if (!port) co_return nullptr;
  const Time deadline = network_.loop().now() + showing_takes;
  auto link = co_await port->show_to(helper, deadline);
  if (!link) co_return nullptr;
  auto shown = std::make_unique<ShownPort>();
  shown->offer = {helper, ticket_of(link->binding()), port->local(), attempt};
  shown->port = std::move(port);
  shown->to_helper = std::move(link);
  co_return shown;
}

Task<std::optional<Punch>> Puncher::plan(PeerId peer, PunchOffer theirs, bool opens) {
  if (!network_.is_helper(theirs.helper)) co_return std::nullopt;
  const Contact helper{theirs.helper, {}};
  const Time deadline = network_.loop().now() + showing_takes;
  const Bytes question = encode(SightingQuestion{peer, theirs.ticket});
  const auto answer = co_await network_.ask(helper, Protocol::sighting, question, deadline);
  const auto seen = answer ? decode_sighting(*answer) : std::nullopt;
  if (!seen) co_return std::nullopt;
  co_return plan_punch(peer, theirs, *seen, opens);
}

Task<> Puncher::punch(std::unique_ptr<ShownPort> shown, Punch planned) {
  const Time deadline = network_.loop().now() + punching_takes;
  auto link = co_await shown->port->connect(planned, deadline);
  if (!link) co_return;
  planned.opening_hops > 0 ? network_.accept(std::move(link)) : network_.adopt(std::move(link));
}

}  // namespace moshpit
