// CensusTaker: carries the messages of a Census (census.hpp) over this peer's links. Observers are
// not counted and do not count. One thread: the loop's.
#pragma once

#include <cstddef>
#include <functional>

#include "average/census.hpp"
#include "loop/event.hpp"
#include "loop/task.hpp"
#include "loop/task_group.hpp"
#include "net/network.hpp"

namespace moshpit {

class CensusTaker final : public Service {
 public:
  // `changed` is called from the loop when peers() changes.
  CensusTaker(Network& network, std::size_t capacity, std::function<void()> changed);
  ~CensusTaker() override;

  // As Census::peers().
  std::size_t peers() const { return peers_; }
  bool is_gone(const PeerId& peer) const { return is_counting() && census_.is_gone(peer); }
  // Set while the count needs no neighbour's answer.
  Event& informed() { return informed_; }
  // Repairs a count that is wrong because a message overtook a newer one on a replaced link.
  void repeat();

  Task<Bytes> answer(Contact from, Bytes question) override;
  void hear(const PeerId& from, Bytes message) override;
  void connected(const PeerId& peer) override;
  void disconnected(const PeerId& peer, LinkEnd end) override;

 private:
  bool is_counting() const { return !network_.is_observer(network_.id()); }
  void recount();
  Task<> keep_telling();

  Network& network_;
  Census census_;
  std::size_t peers_ = 1;
  std::function<void()> changed_;
  Event informed_;
  Event news_;
  TaskGroup tasks_;
};

}  // namespace moshpit
