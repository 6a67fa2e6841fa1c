// TcpTransport: the real network. It listens on one TCP port and dials others; what comes out are
// links whose peers have proven their keys.
//
// A stranger costs nothing for long: a connection that has not proven a key within seconds is
// closed, only so many stand at once, and whatever bytes they send end that connection alone. Links
// may outlive the transport, but not the RealLoop. One thread: the loop's.
#pragma once

#include <memory>
#include <optional>
#include <vector>

#include "base/address.hpp"
#include "loop/real_loop.hpp"
#include "moshpit/result.hpp"
#include "net/identity.hpp"
#include "net/tls.hpp"
#include "net/transport.hpp"
#include "net/uplink.hpp"

namespace moshpit {

class TcpTransport final : public Transport {
 public:
  // Listens at `at`, a number or a name; port 0 takes any free port; without an address nobody can
  // dial this peer. Errors: address_in_use, invalid_argument if the host is not of this machine,
  // io. Requires: the bandwidth, which all links share, outlives them. Handshakes of dialers that
  // do not know `secret` are rate-limited (handshake_gate.hpp). It is the run's watch secret, which
  // the holders of every kind of invite know.
  static Result<std::unique_ptr<TcpTransport>> listen(RealLoop& loop, const Identity& identity,
                                                      std::optional<Address> at, Cover cover,
                                                      Bandwidth& bandwidth, ByteView secret);
  ~TcpTransport() override;

  // addresses() begins with this one from now on. Requires: it listens.
  void advertise(Address address);
  void stop_listening();

  std::vector<Address> addresses() const override;
  bool moved() override;
  void add_address(Address address) override;
  Task<Result<std::unique_ptr<Link>>> dial(Address address, std::optional<PeerId> expected,
                                           Time deadline) override;
  Task<std::unique_ptr<Link>> accept() override;
  std::unique_ptr<PunchPort> open_port(const Address& helper) override;
  Digest new_secret() override;
  double line_limit() const override;

 private:
  class State;
  explicit TcpTransport(std::unique_ptr<State> state);

  std::unique_ptr<State> state_;
};

}  // namespace moshpit
