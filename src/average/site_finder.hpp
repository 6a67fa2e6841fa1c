// SiteFinder: carries the probes of a Proximity, one at a time, and answers those of other peers.
// One thread: the loop's.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "average/proximity.hpp"
#include "loop/task_group.hpp"
#include "net/network.hpp"

namespace moshpit {

class SiteFinder final : public Service {
 public:
  // `name`: PeerOptions::site.
  SiteFinder(Network& network, const std::string& name, std::uint64_t parameters);
  SiteFinder(const SiteFinder&) = delete;
  SiteFinder& operator=(const SiteFinder&) = delete;
  ~SiteFinder() override;

  const Proximity& proximity() const { return proximity_; }

  Task<Bytes> answer(Contact from, Bytes question) override;
  void hear(const PeerId& /*from*/, Bytes /*message*/) override {}
  void disconnected(const PeerId& /*peer*/, LinkEnd /*end*/) override {}

 private:
  Task<> keep_probing();
  void send_due_probes();
  Task<> send(Proximity::Probe probe);
  std::vector<PeerId> linked_trainers() const;

  Network& network_;
  std::uint32_t name_;
  std::size_t largest_probe_;
  Proximity proximity_;
  TaskGroup tasks_;
};

}  // namespace moshpit
