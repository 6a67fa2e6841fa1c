// Extras: bytes that a caller keeps beside the run's state, such as an EMA of the weights, and that
// a late peer downloads from one other peer. They are made only on request. One thread: the loop's.
//
// An empty question asks for the first piece, and any other for the next. Each answer is one byte
// and a piece. A short piece is the last.
#pragma once

#include <cstddef>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "net/network.hpp"

namespace moshpit {

class Extras final : private Service {
 public:
  explicit Extras(Network& network);
  Extras(const Extras&) = delete;
  Extras& operator=(const Extras&) = delete;
  ~Extras() override;

  bool are_wanted() const;
  // To the peers that wait for them now.
  void offer(std::string bytes);
  // `timeout` holds for each piece.
  Task<Result<std::string>> download(PeerId donor, Duration timeout);

 private:
  struct Reader {
    std::shared_ptr<const std::string> bytes{};  // none while it waits
    std::size_t sent = 0;
  };

  bool is_waiting(const PeerId& peer) const;
  Bytes next_piece(const PeerId& peer);
  Task<Bytes> answer(Contact from, Bytes question) override;
  void hear(const PeerId& /*from*/, Bytes /*message*/) override {}
  void disconnected(const PeerId& peer, LinkEnd /*end*/) override { readers_.erase(peer); }

  Network& network_;
  std::map<PeerId, Reader> readers_;
};

}  // namespace moshpit
