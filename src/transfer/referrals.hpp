// Both ends of a referral, for downloads and for replays (piece_chains.hpp). One thread: the
// loop's.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <optional>

#include "loop/event.hpp"
#include "loop/task.hpp"
#include "net/network.hpp"
#include "transfer/chain_choice.hpp"
#include "transfer/piece_chains.hpp"
#include "wire/train_messages.hpp"

namespace moshpit {

// How long a late peer holds another one's question for a piece that has not come to it yet.
constexpr Duration longest_wait_in_chain = std::chrono::seconds(15);

// Adds the asker to the piece's chain. Nothing if the donor is to give the piece itself.
std::optional<Referral> refer(const Network& network, PieceChains& chains, std::uint32_t piece,
                              const Contact& asker, bool insists);

// Asks for a late peer's whole pieces, and follows the referrals that its ChainChoice accepts.
class PieceFetcher {
 public:
  PieceFetcher(Network& network, Protocol protocol) : network_(network), protocol_(protocol) {}

  struct Request {
    Contact donor;
    Time deadline;
    std::function<Bytes(bool insists)> question{};
    std::function<bool(Bytes answer)> take_passed_on{};  // false if that is not the piece
  };
  // The donor's answer, or nothing if the piece has been passed on.
  Task<std::optional<Result<Bytes>>> fetch(Request request);

 private:
  Task<Result<Bytes>> ask_donor(const Request* request, bool insists);
  Task<bool> follow(const Request* request, Contact fellow);
  Task<> ask_fellow(const Request* request, Contact fellow, bool* has_piece, Event* has_ended);

  Network& network_;
  Protocol protocol_;
  ChainChoice choice_;
};

}  // namespace moshpit
