// Helper: a HelperPeer on real sockets and a thread of its own. Any thread.
#pragma once

#include <memory>
#include <optional>
#include <string>

#include "moshpit/invite.hpp"
#include "moshpit/peer.hpp"
#include "moshpit/result.hpp"
#include "peer/helper_peer.hpp"

namespace moshpit {

struct KeptFile {
  KeptCheckpoint checkpoint;
  std::string file;
};

class Helper {
 public:
  // Uses `name`, `listen`, `advertise` and `bandwidth` of the options. By default it takes the port
  // of a meeting point. Errors: invalid_argument, address_in_use, io.
  static Result<std::unique_ptr<Helper>> start(const Invite& invite, const PeerOptions& options,
                                               const std::optional<KeptFile>& kept = {});
  Helper(const Helper&) = delete;
  Helper& operator=(const Helper&) = delete;
  ~Helper();

  const PeerId& id() const;
  HelperStatus status();
  // To machines that find no run at this meeting point.
  void offer_checkpoint(const KeptFile& kept);
  // As those of MeetingPoint.
  void keep_final_models();
  void stop_awaiting();

 private:
  struct Parts;
  explicit Helper(std::unique_ptr<Parts> parts);

  std::unique_ptr<Parts> parts_;
};

}  // namespace moshpit
