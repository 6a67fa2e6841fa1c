// Bulletins: the latest few bytes that each connected peer has posted for the others. They arrive
// within a round trip, where a record in the DHT takes seconds. One thread: the loop's.
#pragma once

#include <map>
#include <string>

#include "loop/task_group.hpp"
#include "net/network.hpp"

namespace moshpit {

class Bulletins final : private Service {
 public:
  explicit Bulletins(Network& network);
  Bulletins(const Bulletins&) = delete;
  Bulletins& operator=(const Bulletins&) = delete;
  ~Bulletins() override;

  // Replaces this peer's. Peers that connect later get it too.
  void post(std::string own);
  const std::map<PeerId, std::string>& of_others() const { return others_; }

 private:
  Task<> send_while_changed();
  Task<Bytes> answer(Contact /*from*/, Bytes /*question*/) override { co_return Bytes(); }
  void hear(const PeerId& from, Bytes message) override;
  void connected(const PeerId& peer) override;
  void disconnected(const PeerId& peer, LinkEnd /*end*/) override { others_.erase(peer); }

  Network& network_;
  std::string own_;
  std::map<PeerId, std::string> others_;
  bool has_changed_ = false;
  bool is_sending_ = false;
  TaskGroup tasks_;
};

}  // namespace moshpit
