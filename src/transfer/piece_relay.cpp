#include "transfer/piece_relay.hpp"

#include <chrono>
#include <utility>

#include "transfer/referrals.hpp"

namespace moshpit {
namespace {

// The next peer in a chain is a few pieces behind, and asks without a pause.
constexpr Duration chain_rests = std::chrono::seconds(3);

}  // namespace

void PieceRelay::follow(const Download* download) {
  download_ = download;
  news_.set();
}

void PieceRelay::keep(const Digest& name, Values values) {
  if (!asked_at_) return;
  kept_name_ = name;
  kept_ = std::move(values);
  asked_at_ = loop_.now();
  news_.set();
  if (tasks_.running() == 0) tasks_.spawn(let_go());
}

Task<> PieceRelay::let_go() {
  while (loop_.now() < *asked_at_ + chain_rests) {
    const Time until = *asked_at_ + chain_rests;
    co_await loop_.sleep_until(until);
  }
  kept_ = {};
  asked_at_.reset();
}

std::optional<Values> PieceRelay::values_of(const PieceQuestion& question) const {
  const StatePieces pieces(kept_.size());
  if (question.state == kept_name_ && question.piece < pieces.count())
    return kept_.part(pieces.begin(question.piece), pieces.length(question.piece));
  if (download_ == nullptr || download_->name() != question.state) return std::nullopt;
  return download_->piece(question.piece);
}

Task<Bytes> PieceRelay::piece(PieceQuestion question) {
  asked_at_ = loop_.now();
  const Time deadline = loop_.now() + longest_wait_in_chain;
  while (true) {
    if (const auto values = values_of(question))
      co_return encode_piece(question.piece, std::as_bytes(std::span<const float>(*values)));
    const bool may_come =
        download_ != nullptr && download_->name() == question.state && !download_->complete();
    if (!may_come || loop_.now() >= deadline) co_return Bytes();
    news_.reset();
    co_await news_.wait_until(deadline);
  }
}

}  // namespace moshpit
