// TunnelCipher: the end-to-end encryption of a tunnel. It does no I/O.
//
// The dialler sends an ephemeral X25519 key share, and the acceptor answers with its own. Each end
// signs both shares, the tunnel's name and its own role. Control frames overtake bulk frames, so
// each direction has an AES-GCM key for each kind. Nonces count the frames, so one that is changed,
// repeated, left out or moved fails its tag.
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

  // The dialler's first frame.
  Bytes opening() const { return to_bytes(share_); }
  // Takes the other end's frames until is_ready(), and returns the reply, which may be empty.
  // Nothing unless that peer has made the frame for this tunnel. Foreign bytes.
  std::optional<Bytes> take_handshake(ByteView frame, const PeerId& peer);
  // For Link::binding(), once is_ready(). It depends on both shares, and only the ends know it.
  const Bytes& binding() const { return binding_; }
  bool is_ready() const { return sealing_[0] != nullptr; }

  // These two require is_ready(). After a frame that does not open, the tunnel must end.
  Bytes seal(Bytes frame, bool is_bulk);
  std::optional<Bytes> open(Bytes frame);

 private:
  using Keys = std::array<std::unique_ptr<RecordKey>, 2>;  // control, bulk

  Bytes statement_of(Role signer) const;
  Bytes proof() const;
  bool derive_keys();

  const Credentials& credentials_;
  Bytes name_;
  Role role_;
  Digest secret_;
  Digest share_;
  std::optional<Digest> their_share_;
  Bytes binding_;
  Keys sealing_;
  Keys opening_;
  std::uint64_t control_sealed_ = 0;
  std::uint64_t control_opened_ = 0;
};

}  // namespace moshpit
