// HelperPeer: a peer without a model, over any loop and transport. It is a meeting point, holds DHT
// records, and relays links between peers that cannot connect. It knows neither the plan nor the
// global step, so it can outlive any number of restarts of the run. One thread: the loop's.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "directory/kademlia.hpp"
#include "loop/task.hpp"
#include "loop/task_group.hpp"
#include "net/bandwidth_probe.hpp"
#include "net/dial_back.hpp"
#include "net/forwarder.hpp"
#include "net/network.hpp"
#include "net/port_witness.hpp"
#include "peer/checkpoint_shelf.hpp"
#include "peer/meeting_point.hpp"

namespace moshpit {

struct HelperStatus {
  std::vector<std::string> addresses{};
  std::size_t trainers = 0;  // with a link to it
  std::size_t outbound_only = 0;
  std::uint64_t bytes_relayed = 0;
  std::string problem{};             // why it is of no use, and the fix; empty if nothing is known
  std::optional<Error> dismissal{};  // by the run's owner
  bool has_run = false;              // members check in with it
  bool awaits_final_model = false;
};

class HelperPeer {
 public:
  struct Options {
    RunId run;
    Bytes secret;
    std::vector<Address> entrances;  // the invite's addresses
    // Called when this peer turns out to be the one at such an address.
    std::function<void(const Address&)> is_reached_at{};
    std::string name{};  // for the page
    std::optional<Ownership> ownership{};
  };

  HelperPeer(Loop& loop, Transport& transport, const Credentials& credentials, Options options);

  HelperStatus status() const;
  Network& network() { return network_; }
  CheckpointShelf& shelf() { return shelf_; }
  MeetingPoint& meeting_point() { return meeting_point_; }

 private:
  // Answers the questions of one protocol with a function.
  class Desk final : public Service {
   public:
    using Answer = std::function<Task<Bytes>(Contact, Bytes)>;
    Desk(Network& network, Protocol protocol, Answer answer, Answer to_watchers);
    Desk(const Desk&) = delete;
    Desk& operator=(const Desk&) = delete;
    ~Desk() override { network_.stop_serving(protocol_); }

    Task<Bytes> answer(Contact from, Bytes question) override;
    Task<Bytes> answer_watcher(PeerId from, Bytes question) override;
    void hear(const PeerId& /*from*/, Bytes /*message*/) override {}
    void disconnected(const PeerId& /*peer*/, LinkEnd /*end*/) override {}

   private:
    Network& network_;
    Protocol protocol_;
    Answer answer_;
    Answer to_watchers_;
  };

  Task<Bytes> check_in(Contact from, Bytes question);
  Task<Bytes> check_in_watcher(Contact from, Bytes question);
  Task<Bytes> pass_on_plan(Contact from, Bytes question);
  Task<> keep_linked(std::size_t entrance);
  Task<> enter_through(Contact peer);
  void recognise(std::size_t entrance);

  Loop& loop_;
  Options options_;
  Network network_;
  DialBack dial_back_;
  KademliaDirectory directory_;
  Forwarder forwarder_;
  PortWitness witness_{network_};
  BandwidthProbe probe_{network_};
  CheckpointShelf shelf_{network_};
  MeetingPoint meeting_point_;
  std::vector<bool> is_self_;          // for each entrance
  std::vector<std::string> failures_;  // of the latest dial of each entrance
  Desk meeting_desk_;
  Desk plan_desk_;
  TaskGroup tasks_;
};

}  // namespace moshpit
