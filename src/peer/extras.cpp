#include "peer/extras.hpp"

#include <algorithm>
#include <chrono>
#include <utility>

namespace moshpit {
namespace {

// A link of 1 Mbit/s carries one well within a download's usual timeout.
constexpr std::size_t piece_size = std::size_t{1} << 20;
// The caller looks for requests once in a local step.
constexpr Duration between_looks = std::chrono::milliseconds(20);
constexpr Duration longest_wait = std::chrono::minutes(10);

}  // namespace

Extras::Extras(Network& network) : network_(network) { network_.serve(Protocol::extras, *this); }

Extras::~Extras() { network_.stop_serving(Protocol::extras); }

bool Extras::are_wanted() const {
  return std::ranges::any_of(readers_, [](const auto& one) { return !one.second.bytes; });
}

void Extras::offer(std::string bytes) {
  const auto shared = std::make_shared<const std::string>(std::move(bytes));
  for (auto& [peer, reader] : readers_) {
    if (!reader.bytes) reader.bytes = shared;
  }
}

bool Extras::is_waiting(const PeerId& peer) const {
  const auto reader = readers_.find(peer);
  return reader != readers_.end() && !reader->second.bytes;
}

Bytes Extras::next_piece(const PeerId& peer) {
  const auto found = readers_.find(peer);
  if (found == readers_.end() || !found->second.bytes) return {};
  Reader& reader = found->second;
  const auto piece = std::string_view(*reader.bytes).substr(reader.sent, piece_size);
  Bytes answer(1);
  append(answer, as_bytes(piece));
  reader.sent += piece.size();
  if (piece.size() < piece_size) readers_.erase(found);
  return answer;
}

Task<Bytes> Extras::answer(Contact from, Bytes question) {
  if (network_.is_observer(from.id)) co_return Bytes();
  if (question.empty()) readers_[from.id] = {};
  const Time deadline = network_.loop().now() + longest_wait;
  while (is_waiting(from.id) && network_.loop().now() < deadline) {
    co_await network_.loop().sleep_for(between_looks);
  }
  co_return next_piece(from.id);
}

Task<Result<std::string>> Extras::download(PeerId donor, Duration timeout) {
  const Contact contact{donor, {}};
  std::string bytes;
  while (true) {
    Bytes question(bytes.empty() ? 0 : 1);
    const Time deadline = network_.loop().now() + timeout;
    const auto answer = co_await network_.ask(contact, Protocol::extras, question, deadline);
    if (!answer) co_return answer.error();
    if (answer->empty()) co_return Error(ErrorCode::unreachable, "The peer has sent nothing.");
    bytes += as_text(*answer).substr(1);
    if (answer->size() <= piece_size) co_return bytes;
  }
}

}  // namespace moshpit
