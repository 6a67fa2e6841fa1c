#include "transfer/referrals.hpp"

#include <utility>

#include "loop/task_group.hpp"

namespace moshpit {

std::optional<Referral> refer(const Network& network, PieceChains& chains, std::uint32_t piece,
                              const Contact& asker, bool insists) {
  const std::optional<PeerId> before = chains.join(piece, asker);
  if (!before || insists || !network.connected(*before)) return std::nullopt;
  auto contact = network.contact_of(*before);
  return contact ? std::optional(Referral{*std::move(contact)}) : std::nullopt;
}

Task<std::optional<Result<Bytes>>> PieceFetcher::fetch(Request request) {
  const Loop& loop = network_.loop();
  choice_.asked(loop.now());
  auto answer = co_await ask_donor(&request, choice_.insists(loop.now()));
  if (auto referral = answer ? decode_referral(*answer) : std::nullopt) {
    const bool has_piece = co_await follow(&request, std::move(referral->peer));
    if (has_piece) {
      choice_.ended(loop.now());
      co_return std::nullopt;
    }
    choice_.insist(loop.now());
    auto insisted = co_await ask_donor(&request, true);
    answer = std::move(insisted);
  }
  choice_.ended(loop.now());
  co_return std::move(answer);
}

Task<Result<Bytes>> PieceFetcher::ask_donor(const Request* request, bool insists) {
  const Time asked_at = network_.loop().now();
  Bytes question = request->question(insists);
  auto answer =
      co_await network_.ask(request->donor, protocol_, std::move(question), request->deadline);
  if (answer && !answer->empty() && !decode_referral(*answer))
    choice_.donor_gave(asked_at, network_.loop().now());
  co_return std::move(answer);
}

// A lost packet, or the dial, does not make a chain slow.
Task<bool> PieceFetcher::follow(const Request* request, Contact fellow) {
  Loop& loop = network_.loop();
  const Duration patience = network_.patience(fellow.id);
  bool has_piece = false;
  Event has_ended(loop);
  TaskGroup asking(loop);
  asking.spawn(ask_fellow(request, std::move(fellow), &has_piece, &has_ended));
  while (!has_ended.is_set()) {
    const Time deadline = choice_.next_on_time().value_or(loop.now()) + patience;
    if (loop.now() >= deadline) break;
    co_await has_ended.wait_until(deadline);
  }
  co_return has_piece;
}

Task<> PieceFetcher::ask_fellow(const Request* request, Contact fellow, bool* has_piece,
                                Event* has_ended) {
  Bytes question = request->question(true);
  const Time deadline = network_.loop().now() + 2 * longest_wait_in_chain;
  auto answer = co_await network_.ask(fellow, protocol_, std::move(question), deadline);
  *has_piece = answer && request->take_passed_on(*std::move(answer));
  if (*has_piece) choice_.chain_gave(network_.loop().now());
  has_ended->set();
}

}  // namespace moshpit
