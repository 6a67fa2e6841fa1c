// A machine whose public address is on none of its interfaces, in the simulated world.
#include <gtest/gtest.h>

#include "net/dial_back.hpp"
#include "net/listen_address.hpp"
#include "test/support/network_test_swarm.hpp"

namespace moshpit {
namespace {

using namespace std::chrono_literals;

// It knows only a private address. Others see the simulated host's own.
class CloudTransport final : public Transport {
 public:
  explicit CloudTransport(sim::Host& host)
      : real_(host.transport()), addresses_{{"10.0.0.5", host.address().port}} {}

  std::vector<Address> addresses() const override { return addresses_; }
  void add_address(Address address) override {
    addresses_ = with_advertised(std::move(address), addresses_);
  }
  Task<Result<std::unique_ptr<Link>>> dial(Address address, std::optional<PeerId> expected,
                                           Time deadline) override {
    return real_.dial(std::move(address), expected, deadline);
  }
  std::unique_ptr<PunchPort> open_port(const Address& /*helper*/) override { return nullptr; }
  Digest new_secret() override { return {}; }
  Task<std::unique_ptr<Link>> accept() override { return real_.accept(); }

 private:
  Transport& real_;
  std::vector<Address> addresses_;
};

struct CloudMachine {
  CloudMachine(sim::Host& host, const Contact& witness)
      : transport(host),
        network(host.loop(), transport, host.credentials(), test_membership()),
        dial_back(network),
        tasks(host.loop()) {
    tasks.spawn(dial_back.consult(witness, host.loop().now() + 15s));
  }

  CloudTransport transport;
  Network network;
  DialBack dial_back;
  TaskGroup tasks;
};

struct OutsideWitness {
  explicit OutsideWitness(sim::Host& host) : member(host), dial_back(member.network) {}

  Member member;
  DialBack dial_back;
};

struct Cloud {
  explicit Cloud(const sim::HostOptions& options)
      : world(1),
        outside(world.add_host()),
        host(world.add_host(options)),
        witness(outside.start<OutsideWitness>(outside)),
        machine(host.start<CloudMachine>(host, witness.member.contact())) {
    world.run_until(world.now() + 15s);
  }

  sim::World world;
  sim::Host& outside;
  sim::Host& host;
  OutsideWitness& witness;
  CloudMachine& machine;
};

TEST(PublicAddress, IsLearntFromADialBackAndToldToOthers) {
  const Cloud cloud({});
  const std::vector<Address> expected{cloud.host.address(),
                                      {"10.0.0.5", cloud.host.address().port}};
  EXPECT_EQ(cloud.machine.network.self().addresses, expected);
  EXPECT_EQ(cloud.witness.member.network.contact_of(cloud.host.id()), cloud.machine.network.self());
  EXPECT_EQ(cloud.machine.dial_back.advice(), "");
}

TEST(PublicAddress, IsNotTakenIfItsPortIsClosed) {
  const Cloud cloud({.outbound_only = true, .unaware = true});
  EXPECT_EQ(cloud.machine.network.listening().size(), 1u);
  EXPECT_TRUE(cloud.machine.network.self().addresses.empty());
}

}  // namespace
}  // namespace moshpit
