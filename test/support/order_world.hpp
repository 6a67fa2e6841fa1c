// Machines of a run that has an owner in the simulated world, and the checker of its orders. The
// world's thread.
//
// O1: a machine's order number never falls, whatever restarts.
// O2: a machine that knows of a removal has no link to that member.
// O3: trainers whose models follow different rollbacks have no link.
// O4: once the network is calm, every member's machine has the latest order.
// O5: no machine forgets a removal, whatever an old copy of the owner's key signs.
// O6: no guest enters the run with another plan than the signed one that it knows.
#pragma once

#include <fmt/format.h>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "loop/mailbox.hpp"
#include "net/authority.hpp"
#include "owner/signed_plan.hpp"
#include "peer/participant.hpp"
#include "peer/rendezvous.hpp"
#include "sim/credentials.hpp"
#include "sim/world.hpp"

namespace moshpit {

class SimulatedOwner {
 public:
  Membership membership_for(Grant grant, Bytes stored_orders = {}) {
    const auto keys = std::make_shared<const sim::SimCredentials>(random_.fork());
    grant.key = keys->public_key();
    return {.run = owned_run_id(key_.public_key()),
            .secret = to_bytes("secret"),
            .ownership = Ownership{key_.public_key(), signed_by(key_, grant),
                                   [keys](ByteView statement) { return keys->sign(statement); },
                                   [] { return std::uint64_t{0}; }, std::move(stored_orders)}};
  }

  // The caller changes `orders` first.
  Bytes sign_next() {
    ++orders.number;
    return signed_by(key_, orders);
  }

  Bytes sign(const Orders& any) const { return signed_by(key_, any); }

  Orders orders;

 private:
  Random random_{7};
  sim::SimCredentials key_{random_.fork()};
};

// A trainer that stays, whatever it is ordered. `disk` outlives it.
class OrderedPeer {
 public:
  OrderedPeer(sim::Host& host, const std::vector<Address>& points, Membership membership,
              Bytes& disk, const RunPlan& plan = small_plan())
      : participant_(host.loop(), host.transport(), host.credentials(), std::move(membership)),
        rendezvous_(participant_, {points, {.plan = plan}}),
        given_(host.loop()),
        tasks_(host.loop()) {
    network().on_orders([this, &disk] { disk = authority().signed_orders(); });
    tasks_.spawn(take_part());
    tasks_.spawn(take_orders());
  }

  Network& network() { return participant_.network(); }
  const Authority& authority() { return *network().authority(); }
  bool is_member() const { return participant_.is_member(); }
  // As from the owner's command.
  void give(Bytes orders) { given_.put(std::move(orders)); }

  static RunPlan small_plan() { return small_plan(16); }
  static RunPlan small_plan(std::uint32_t period) {
    RunPlan plan;
    plan.model = "small";
    plan.elements = 10;
    plan.period = period;
    return plan;
  }

  bool has_defied_plan() const { return has_defied_plan_; }

 private:
  Task<> take_part() {
    const Time never = network().loop().now() + std::chrono::hours(1);
    const auto status = co_await rendezvous_.await_status(never);
    if (!status.outcome || !*status.outcome) co_return;
    has_defied_plan_ =
        objection_to(participant_.plan(), authority().orders().plan, authority().grant())
            .has_value();
    participant_.publish(1, 0.5);
    co_await participant_.follow_progress();
  }

  Task<> take_orders() {
    while (true) {
      const Time never = network().loop().now() + std::chrono::hours(1);
      const auto orders = co_await given_.receive_until(never);
      if (orders) network().hear_orders(*orders);
    }
  }

  bool has_defied_plan_ = false;
  Participant participant_;
  Rendezvous rendezvous_;
  Mailbox<Bytes> given_;
  TaskGroup tasks_;
};

// Machine i belongs to the member "m" + i / 2. The first two are the meeting points.
class OrderWorld {
 public:
  OrderWorld(std::uint64_t seed, std::size_t size, sim::NetworkModel model = {})
      : disks(size), world(seed, model), peers_(size), highest_(size), removals_(size) {
    for (std::size_t i = 0; i < size; ++i) world.add_host();
    for (std::size_t i = 0; i < size; ++i) restart(i);
  }

  static std::string member_of(std::size_t machine) { return fmt::format("m{}", machine / 2); }
  OrderedPeer& peer(std::size_t machine) { return *peers_.at(machine); }
  bool is_removed(std::size_t machine) const {
    return moshpit::is_removed({member_of(machine)}, owner.orders);
  }

  // With a new identity. A removed member has wiped its disk.
  void restart(std::size_t machine, const RunPlan& plan = OrderedPeer::small_plan()) {
    sim::Host& host = world.host(machine);
    if (peers_[machine] != nullptr) {
      world.random().chance(0.5) ? host.crash() : host.vanish();
      host.restart_anew();
    }
    if (is_removed(machine)) disks[machine].clear();
    const std::vector points{world.host(0).address(), world.host(1).address()};
    peers_[machine] = &host.start<OrderedPeer>(
        host, points, owner.membership_for({member_of(machine)}, disks[machine]), disks[machine],
        plan);
    machines_[host.id()] = machine;
  }

  // A trainer that hears of a rollback enters the run again, after some time.
  void run_for(Duration duration) {
    const Time end = world.now() + duration;
    while (world.now() < end) {
      world.run_until(world.now() + std::chrono::milliseconds(100));
      for (std::size_t i = 0; i < peers_.size(); ++i) {
        if (is_removed(i)) continue;
        check(i);
        if (peer(i).authority().dismissal(false) && world.random().chance(0.05)) restart(i);
      }
    }
  }

  std::size_t machines_without_latest() {
    std::size_t count = 0;
    for (std::size_t i = 0; i < peers_.size(); ++i) {
      if (!is_removed(i) && peer(i).authority().orders().number != owner.orders.number) ++count;
    }
    return count;
  }

  // The first broken promise, or an empty string. Requires: the network has been calm for a while.
  std::string violation() {
    if (const std::size_t count = machines_without_latest(); count > 0) {
      note(fmt::format("O4: {} machines lack the latest order", count));
    }
    return violation_;
  }

  SimulatedOwner owner;
  std::vector<Bytes> disks;
  sim::World world;

 private:
  void note(const std::string& violation) {
    if (violation_.empty()) violation_ = violation;
  }

  void check(std::size_t machine) {
    const Authority& own = peer(machine).authority();
    if (own.orders().number < highest_[machine]) {
      note(fmt::format("O1: machine {} has forgotten order {}", machine, highest_[machine]));
    }
    highest_[machine] = own.orders().number;
    for (const Removal& removal : removals_[machine]) {
      if (!moshpit::is_removed({removal.name}, own.orders())) {
        note(fmt::format("O5: machine {} has let {} back in", machine, removal.name));
      }
    }
    removals_[machine] = own.orders().removals;
    if (peer(machine).has_defied_plan()) {
      note(fmt::format("O6: machine {} trains with another plan than was signed", machine));
    }
    for (const Contact& linked : peer(machine).network().connected_peers()) {
      const std::size_t other = machines_.at(linked.id);
      if (moshpit::is_removed({member_of(other)}, own.orders())) {
        note(fmt::format("O2: machine {} has a link to the removed machine {}", machine, other));
      }
      const bool lives = world.host(other).id() == linked.id;
      if (lives && peer(other).authority().rollback() != own.rollback()) {
        note(fmt::format("O3: machines {} and {} follow different rollbacks", machine, other));
      }
    }
  }

  std::vector<OrderedPeer*> peers_;
  std::map<PeerId, std::size_t> machines_;
  std::vector<std::uint64_t> highest_;
  std::vector<std::vector<Removal>> removals_;
  std::string violation_;
};

}  // namespace moshpit
