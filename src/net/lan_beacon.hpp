// Finds a peer in this LAN by its public address, to which a router without hairpin NAT lets only
// outsiders connect. Private to net/, as tls_stream.hpp is. One thread: the loop's.
//
// The question is a UDP broadcast to the number of that port: an HMAC of the address, and two zero
// bytes. The answer has the peer's own TCP port in their place. It is only a hint: TLS and the
// run's secret decide who is there.
#pragma once

#include <asio/ip/udp.hpp>
#include <cstdint>
#include <optional>

#include "base/address.hpp"
#include "base/bytes.hpp"
#include "base/hash.hpp"
#include "loop/real_loop.hpp"
#include "loop/task_group.hpp"

namespace moshpit {

class LanBeacon {
 public:
  // It stays silent if the UDP port is taken.
  LanBeacon(RealLoop& loop, ByteView secret, const Address& outside, std::uint16_t own_port);

 private:
  Task<> answer_questions(Digest mark, std::uint16_t own_port);

  Loop& loop_;
  asio::ip::udp::socket socket_;
  TaskGroup tasks_;
};

Task<std::optional<Address>> find_in_lan(RealLoop& loop, Bytes secret, Address outside);

}  // namespace moshpit
