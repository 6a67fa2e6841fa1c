// Puncher: replaces relayed links by direct ones, within a LAN or through two NATs. Pure parts:
// punch_rules.hpp. One thread: the loop's.
//
// Both peers show a new port to a helper, and tell each other so over the relayed link. Each asks
// the helper for the other's address. The one that was asked opens its NAT before it answers, and
// the one with the smaller id, which asked, then dials (docs/internals/networking.md).
#pragma once

#include <memory>
#include <optional>
#include <set>

#include "loop/task_group.hpp"
#include "net/network.hpp"
#include "net/punch_rules.hpp"

namespace moshpit {

class Puncher final : public Service {
 public:
  explicit Puncher(Network& network);
  Puncher(const Puncher&) = delete;
  Puncher& operator=(const Puncher&) = delete;
  ~Puncher() override;

  Task<Bytes> answer(Contact from, Bytes question) override;
  void hear(const PeerId& /*from*/, Bytes /*message*/) override {}
  void connected(const PeerId& peer) override;
  void disconnected(const PeerId& /*peer*/, LinkEnd /*end*/) override {}

 private:
  struct ShownPort {
    std::unique_ptr<PunchPort> port;
    std::unique_ptr<Link> to_helper;  // it keeps the NAT's mapping
    PunchOffer offer;
  };

  Task<> improve_path(PeerId peer);
  Task<> offer(PeerId peer, std::uint32_t attempt);
  Task<std::unique_ptr<ShownPort>> show_port(PeerId helper, std::uint32_t attempt);
  Task<std::optional<Punch>> plan(PeerId peer, PunchOffer theirs, bool opens);
  Task<> punch(std::unique_ptr<ShownPort> shown, Punch planned);
  PeerId helper_for(std::uint32_t attempt) const;

  Network& network_;
  PunchBudget budget_;
  std::set<PeerId> improving_;
  std::size_t offers_ = 0;  // under way
  TaskGroup answered_;
  TaskGroup tasks_;
};

}  // namespace moshpit
