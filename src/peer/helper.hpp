// Helper: a HelperPeer on real sockets and a thread of its own. Any thread.
#pragma once

#include <memory>
#include <string>

#include "moshpit/invite.hpp"
#include "moshpit/peer.hpp"
#include "moshpit/result.hpp"
#include "peer/helper_peer.hpp"

namespace moshpit {

class Helper {
 public:
  // Uses `name`, `listen`, `advertise` and `bandwidth` of the options. By default it takes the port
  // of a meeting point. Errors: invalid_argument, address_in_use, io.
  static Result<std::unique_ptr<Helper>> start(const Invite& invite, const PeerOptions& options);
  Helper(const Helper&) = delete;
  Helper& operator=(const Helper&) = delete;
  ~Helper();

  const PeerId& id() const;
  HelperStatus status();

 private:
  struct Parts;
  explicit Helper(std::unique_ptr<Parts> parts);

  std::unique_ptr<Parts> parts_;
};

}  // namespace moshpit
