// TunnelCipher: the end-to-end encryption of a tunnel. It does no I/O.
//
// Each end sends an ephemeral X25519 key, which it signs together with the tunnel's name and its
// own role. Control frames overtake bulk frames, so each direction has an AES-GCM key for each
// kind. Nonces count the frames, so one that is changed, repeated, left out or moved fails its tag.
#pragma once

#include <array>
#include <cstdint>
#include <memory>
#include <optional>

#include "net/credentials.hpp"
#include "net/handshake.hpp"
#include "net/tls_records.hpp"

namespace moshpit {

class TunnelCipher {
 public:
  // `name` contains both peers' ids. `secret` is unpredictable, and serves no other tunnel.
  TunnelCipher(const Credentials& credentials, Bytes name, Role role, const Digest& secret);

  // This end's first frame.
  Bytes proof() const;
  // False unless that peer has made the frame for this tunnel. Foreign bytes.
  bool take_proof(ByteView frame, const PeerId& peer);
  bool is_ready() const { return sealing_[0] != nullptr; }

  // These two require is_ready(). After a frame that does not open, the tunnel must end.
  Bytes seal(Bytes frame, bool is_bulk);
  std::optional<Bytes> open(Bytes frame);

 private:
  using Keys = std::array<std::unique_ptr<RecordKey>, 2>;  // control, bulk

  Bytes statement_of(Role signer, const Digest& share) const;

  const Credentials& credentials_;
  Bytes name_;
  Role role_;
  Digest secret_;
  Digest share_;
  Keys sealing_;
  Keys opening_;
  std::uint64_t control_sealed_ = 0;
  std::uint64_t control_opened_ = 0;
};

}  // namespace moshpit
