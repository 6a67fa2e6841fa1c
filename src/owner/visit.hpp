// Visit: a short stay in a run that has an owner, without a model or an open port. Its functions
// run the loop on the caller's thread, and block until they are done.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "loop/real_loop.hpp"
#include "moshpit/invite.hpp"
#include "moshpit/result.hpp"
#include "moshpit/run_plan.hpp"
#include "net/identity.hpp"
#include "net/tcp_transport.hpp"
#include "net/tunnels.hpp"
#include "owner/order_keeper.hpp"
#include "owner/roster.hpp"

namespace moshpit {

class Visit {
 public:
  // `folder` is as for OrderStore. Requires: a personal invite.
  static Result<std::unique_ptr<Visit>> open(const Invite& invite, const std::string& folder);
  Visit(const Visit&) = delete;
  Visit& operator=(const Visit&) = delete;
  ~Visit();

  const Orders& orders() const { return network_->authority()->orders(); }

  const std::optional<Orders>& rival_orders() const { return network_->authority()->rival(); }

  // With the meeting points.
  void exchange_orders();
  FoundMachines find_machines();
  // That of the first of these that trains.
  std::optional<RunPlan> plan_of(const FoundMachines& machines);
  // Sends them to the linked peers. False unless they are newer than orders().
  bool spread(ByteView signed_orders);
  // Serves the rollback's checkpoint until a trainer has it. False if none has asked for `timeout`.
  bool hand_over_rollback(Duration timeout);

 private:
  Visit() = default;
  void run(Task<> task);
  Task<> note_machines(FoundMachines& found);
  Task<> note_plan(Contact machine, std::optional<RunPlan>& plan);
  Task<> leave();
  Task<> rest();

  RealLoop loop_;
  Identity identity_ = Identity::ephemeral();
  Bandwidth bandwidth_{BandwidthLimit()};
  std::vector<Address> meeting_points_;
  std::unique_ptr<TcpTransport> transport_;
  std::optional<Network> network_;
  std::optional<Tunnels> tunnels_;
  std::optional<OrderKeeper> keeper_;
};

}  // namespace moshpit
