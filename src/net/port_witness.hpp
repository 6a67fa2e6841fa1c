// PortWitness: a helper's part in hole punching. It tells one member from where another one's
// connection comes. One thread: the loop's.
#pragma once

#include "net/network.hpp"

namespace moshpit {

class PortWitness final : public Service {
 public:
  explicit PortWitness(Network& network) : network_(network) {
    network_.serve(Protocol::sighting, *this);
  }
  PortWitness(const PortWitness&) = delete;
  PortWitness& operator=(const PortWitness&) = delete;
  ~PortWitness() override { network_.stop_serving(Protocol::sighting); }

  Task<Bytes> answer(Contact from, Bytes question) override;
  void hear(const PeerId& /*from*/, Bytes /*message*/) override {}
  void disconnected(const PeerId& /*peer*/, LinkEnd /*end*/) override {}

 private:
  Network& network_;
};

}  // namespace moshpit
