#include "net/tunnel_cipher.hpp"

#include <algorithm>
#include <bit>
#include <openssl/crypto.h>
#include <openssl/err.h>
#include <openssl/evp.h>
#include <utility>

#include "base/assert.hpp"
#include "net/openssl_call.hpp"
#include "wire/relay_packet.hpp"

namespace moshpit {
namespace {

// Frames have 4 MiB at most, so a key covers less than those of TLS records do.
constexpr std::uint64_t frames_per_key = std::uint64_t{1} << 14;

using Octets = std::array<unsigned char, sizeof(Digest)>;
using CurveKey = std::unique_ptr<EVP_PKEY, decltype(&EVP_PKEY_free)>;

CurveKey curve_key(decltype(&EVP_PKEY_new_raw_public_key) make, const Digest& bytes) {
  auto octets = std::bit_cast<Octets>(bytes);
  CurveKey key(make(EVP_PKEY_X25519, nullptr, octets.data(), octets.size()), EVP_PKEY_free);
  OPENSSL_cleanse(octets.data(), octets.size());
  MOSHPIT_ASSERT(key);  // any 32 bytes are a key
  return key;
}

Digest key_share_of(const Digest& secret) {
  const OpenSslCall call;
  const CurveKey key = curve_key(EVP_PKEY_new_raw_private_key, secret);
  Octets share{};
  std::size_t size = share.size();
  const int done = EVP_PKEY_get_raw_public_key(key.get(), share.data(), &size);
  MOSHPIT_ASSERT(done == 1);
  return std::bit_cast<Digest>(share);
}

// Nothing for a share of low order, with which anybody could compute the result.
std::optional<Digest> common_secret(const Digest& secret, const Digest& their_share) {
  const OpenSslCall call;
  const CurveKey own = curve_key(EVP_PKEY_new_raw_private_key, secret);
  const CurveKey theirs = curve_key(EVP_PKEY_new_raw_public_key, their_share);
  const std::unique_ptr<EVP_PKEY_CTX, decltype(&EVP_PKEY_CTX_free)> context(
      EVP_PKEY_CTX_new(own.get(), nullptr), EVP_PKEY_CTX_free);
  Octets common{};
  std::size_t size = common.size();
  const bool done = context && EVP_PKEY_derive_init(context.get()) == 1 &&
                    EVP_PKEY_derive_set_peer(context.get(), theirs.get()) == 1 &&
                    EVP_PKEY_derive(context.get(), common.data(), &size) == 1;
  ERR_clear_error();
  return done ? std::optional(std::bit_cast<Digest>(common)) : std::nullopt;
}

std::unique_ptr<RecordKey> lane_key(RecordKey::Use use, const Digest& root, Role sender,
                                    std::size_t lane) {
  const std::array label{static_cast<std::byte>(sender), static_cast<std::byte>(lane)};
  return std::make_unique<RecordKey>(use, EVP_aes_128_gcm(), hmac_sha256(root, label));
}

// Encrypts or decrypts in place, and returns the place of the tag.
std::span<std::byte> apply_to_frame(RecordKey& key, std::span<std::byte> frame) {
  if (key.used() == frames_per_key) key.renew();
  key.begin(frame.last(SealedFrame::overhead).first(SealedFrame::trailer_size));
  key.apply(frame.first(frame.size() - SealedFrame::overhead), frame.data());
  return frame.last(SealedFrame::tag_size);
}

}  // namespace

TunnelCipher::TunnelCipher(const Credentials& credentials, Bytes name, Role role,
                           const Digest& secret)
    : credentials_(credentials),
      name_(std::move(name)),
      role_(role),
      secret_(secret),
      share_(key_share_of(secret)) {}

Bytes TunnelCipher::statement_of(Role signer) const {
  const bool dials = role_ == Role::dialler;
  Bytes statement = name_;
  append_little_endian(statement, static_cast<std::uint8_t>(signer));
  append(statement, dials ? share_ : *their_share_);
  append(statement, dials ? *their_share_ : share_);
  return statement;
}

Bytes TunnelCipher::proof() const {
  return encode(
      TunnelProof{credentials_.public_key(), credentials_.sign(statement_of(role_)), share_});
}

std::optional<Bytes> TunnelCipher::take_handshake(ByteView frame, const PeerId& peer) {
  if (role_ == Role::acceptor && !their_share_) {
    if (frame.size() != sizeof(Digest)) return std::nullopt;
    std::ranges::copy(frame, their_share_.emplace().begin());
    return proof();
  }
  const auto theirs = decode_tunnel_proof(frame);
  if (!theirs || peer_id_of(theirs->public_key) != peer) return std::nullopt;
  if (role_ == Role::dialler) their_share_ = theirs->key_share;
  const bool is_genuine =
      their_share_ == theirs->key_share &&
      credentials_.verify(theirs->public_key, statement_of(opposite(role_)), theirs->signature);
  if (!is_genuine || !derive_keys()) return std::nullopt;
  return role_ == Role::dialler ? proof() : Bytes();
}

bool TunnelCipher::derive_keys() {
  const auto common = common_secret(secret_, *their_share_);
  if (!common) return false;
  OPENSSL_cleanse(secret_.data(), secret_.size());
  const Digest root = hmac_sha256(sha256(statement_of(Role::dialler)), *common);
  binding_ = to_bytes(hmac_sha256(root, as_bytes("binding")));
  for (std::size_t lane = 0; lane < sealing_.size(); ++lane) {
    sealing_.at(lane) = lane_key(RecordKey::Use::seal, root, role_, lane);
    opening_.at(lane) = lane_key(RecordKey::Use::open, root, opposite(role_), lane);
  }
  return true;
}

Bytes TunnelCipher::seal(Bytes frame, bool is_bulk) {
  append(frame, encode(SealedFrame{control_sealed_, is_bulk}));
  if (!is_bulk) ++control_sealed_;
  RecordKey& key = *sealing_.at(is_bulk ? 1 : 0);
  key.make_tag(apply_to_frame(key, frame));
  return frame;
}

std::optional<Bytes> TunnelCipher::open(Bytes frame) {
  const auto trailer = decode_sealed_frame(frame);
  if (!trailer || trailer->control_frames > control_opened_) return std::nullopt;
  RecordKey& key = *opening_.at(trailer->is_bulk ? 1 : 0);
  if (!key.accepts(apply_to_frame(key, frame))) return std::nullopt;
  if (!trailer->is_bulk) ++control_opened_;
  frame.resize(frame.size() - SealedFrame::overhead);
  return frame;
}

}  // namespace moshpit
