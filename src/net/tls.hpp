// TlsSession: one side of one TLS 1.3 connection, as a machine over buffers: ciphertext in,
// ciphertext out. No sockets. OpenSSL shakes hands; the records behind that are tls_records.hpp's.
//
// Both sides show a self-signed Ed25519 certificate; the hash of its key is the peer id, and no
// authority is asked. Nothing is resumed: no tickets, no early data. A peer that does anything else
// fails the session and nothing more. A TlsContext is what all sessions of one identity share. One
// thread at a time; but while one writes, another may read.
//
// A dialer's ClientHello carries a pass in a private extension: an HMAC of its random bytes under a
// key from the run's secret. The pass admits nobody. It lets a listener tell members from strangers
// before it spends time on a key exchange.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>

#include "base/bytes.hpp"
#include "moshpit/ids.hpp"
#include "moshpit/result.hpp"
#include "net/buffer.hpp"
#include "net/tls_records.hpp"

struct ssl_ctx_st;

namespace moshpit {

class Identity;

// What becomes of bytes after the handshake, which proves the keys of both sides in any case.
// Plaintext is for measuring what encryption costs, and for nothing else. The two refuse one
// another.
enum class Cover { encrypted, plaintext };

class TlsContext {
 public:
  explicit TlsContext(const Identity& identity, Cover cover = Cover::encrypted,
                      ByteView secret = {});
  TlsContext(const TlsContext& other);
  TlsContext& operator=(const TlsContext&) = delete;

 private:
  friend class TlsSession;
  struct Release {
    void operator()(ssl_ctx_st* context) const;
  };
  std::unique_ptr<ssl_ctx_st, Release> context_;
  Cover cover_;
  Digest pass_key_;
};

enum class TlsRole { dialler, listener };

class TlsSession {
 public:
  // If `expected` is given, only the peer with that id is talked to. A dialler may name the link
  // that this connection is to join; the name travels as the TLS server name (SNI).
  TlsSession(const TlsContext& context, TlsRole role, std::optional<PeerId> expected,
             const std::string& joins = {});
  TlsSession(TlsSession&& other) noexcept;
  TlsSession& operator=(TlsSession&& other) noexcept;
  ~TlsSession();

  // A listener calls `may_answer` when it has read a ClientHello, and fails the session if that
  // returns false. The argument identifies the dialer's pass, and is empty without a valid one.
  // Requires: state() == handshaking.
  using Gate = std::function<bool(std::optional<std::uint64_t> pass)>;
  void ask_first(Gate may_answer);

  enum class State { handshaking, open, closed, failed };
  State state() const { return state_; }
  TlsRole role() const { return role_; }
  // Open, and nothing is encrypted: what is on its way may pass the session by, once what has been
  // fed is out.
  bool is_bare() const;
  bool ended() const { return state_ == State::closed || state_ == State::failed; }

  // Why it failed, with code refused. Requires: state() == failed.
  const Error& failure() const { return *failure_; }

  // Where bytes from the other side go, whatever they are; feed() says how many came.
  std::span<std::byte> room();
  void feed(std::size_t bytes);
  // The plaintext in them, as far as there is room; 0 if nothing more of it is there. What is in
  // the room behind it is void.
  std::size_t read(std::span<std::byte> room);

  // Encrypts the pieces, one behind the other. Requires: state() == open, not bare.
  void write(std::span<const ByteView> plaintext);

  // What must be carried to the other side, also while handshaking and after a failure. It stays
  // where it is until the session is used again. An open session says nothing that is not written.
  bool has_ciphertext() const { return !out_.empty(); }
  ByteView ciphertext() const { return out_.view(); }
  void ciphertext_sent() { out_.clear(); }  // all of it

  // Requires: the session is open or was.
  const PeerId& peer() const { return *peer_; }
  // 32 bytes that both sides of this session know and nobody else does (RFC 8446, section 7.5).
  const Bytes& binding() const { return binding_; }
  // The link that the dialler has named; empty for a new link.
  const std::string& joins() const { return joins_; }

  // Encrypts with a new key from here on. write() does it by itself in time. Requires: state() ==
  // open, not bare.
  void renew_key() { writer_->renew_key(out_); }

 private:
  friend class TlsContext;
  struct Handshake;

  void shake_hands();
  bool same_protocol() const;
  void opened();
  void take_keys();
  void explain_failure(int returned);
  void fail(std::string why, ErrorCause cause = ErrorCause::not_a_peer);

  Cover cover_;
  TlsRole role_;
  std::string joins_;
  State state_ = State::handshaking;
  std::unique_ptr<Handshake> handshake_;  // until it is done
  std::unique_ptr<RecordWriter> writer_;
  std::unique_ptr<RecordReader> reader_;
  Buffer in_;
  std::size_t taken_ = 0;  // how much of it has been read
  Buffer out_;
  std::optional<Error> failure_;
  std::optional<PeerId> peer_;
  Bytes binding_;
};

}  // namespace moshpit
