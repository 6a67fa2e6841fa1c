#include "net/tls.hpp"

#include <algorithm>
#include <array>
#include <openssl/bio.h>
#include <openssl/crypto.h>
#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/ssl.h>
#include <openssl/x509.h>
#include <string_view>
#include <utility>

#include "base/assert.hpp"
#include "net/identity.hpp"
#include "net/openssl_call.hpp"

namespace moshpit {
namespace {

// A peer may be a static object, which goes on after OpenSSL has cleaned up behind itself. So it
// does not do that; whoever uses it first decides, and that is this, before main().
[[maybe_unused]] const bool stays = OPENSSL_init_crypto(OPENSSL_INIT_NO_ATEXIT, nullptr) == 1;

// Room for one read: large enough that the system call does not count.
constexpr std::size_t read_size = 64 * 1024;

// Ours has about 300 bytes; a stranger cannot make us hold more than this.
constexpr long certificate_limit = 4096;

// AES-128-GCM is the fastest where the CPU helps; the other one is there for machines without such
// help. Both come with SHA-256, as RecordKey demands.
constexpr const char* cipher_suites = "TLS_AES_128_GCM_SHA256:TLS_CHACHA20_POLY1305_SHA256";

constexpr std::string_view binding_label = "EXPORTER-moshpit-link";
constexpr std::size_t binding_size = 32;

// From the range that RFC 8446 leaves to private use.
constexpr unsigned int pass_extension = 0xff6d;

// What the two sides must agree on in the handshake (ALPN, RFC 7301), in its form: a length and the
// name.
std::string_view protocol_of(Cover cover) {
  return cover == Cover::encrypted ? "\x09moshpit/1" : "\x11moshpit-plaintext";
}

constexpr const char* covers_differ =
    "only one side uses encryption; unencrypted connections are for benchmarks only";

// What either side finds when the other's protocol is another one.
bool is_about_protocols(unsigned long error) {
  const int reason = ERR_GET_REASON(error);
  return reason == SSL_R_NO_APPLICATION_PROTOCOL ||
         reason == SSL_R_TLSV1_ALERT_NO_APPLICATION_PROTOCOL;
}

std::string no_peer(const std::string& why) {
  return "no moshpit peer answers there (" + why + ")";
}

void move_into(BIO* bio, Buffer& from) {
  const ByteView all = from.view();
  if (!all.empty()) BIO_write(bio, all.data(), static_cast<int>(all.size()));
  from.clear();
}

void move_out_of(BIO* bio, Buffer& to) {
  const auto room = to.grow(BIO_ctrl_pending(bio));
  if (!room.empty()) BIO_read(bio, room.data(), static_cast<int>(room.size()));
}

// The id of a certificate's key; nothing unless it is an Ed25519 key that signed the certificate
// itself. That the other side has the private key is proven by the handshake, after this.
std::optional<PeerId> id_of(X509* certificate) {
  EVP_PKEY* key = certificate ? X509_get0_pubkey(certificate) : nullptr;
  if (!key || EVP_PKEY_get_base_id(key) != EVP_PKEY_ED25519) return std::nullopt;
  if (X509_verify(certificate, key) != 1) return std::nullopt;
  std::array<std::byte, 32> bytes{};
  std::size_t size = bytes.size();
  auto* out = reinterpret_cast<unsigned char*>(bytes.data());
  if (EVP_PKEY_get_raw_public_key(key, out, &size) != 1 || size != bytes.size()) {
    return std::nullopt;
  }
  return peer_id_of(bytes);
}

}  // namespace

// OpenSSL's part, and what it finds out.
struct TlsSession::Handshake {
  struct Release {
    void operator()(SSL* session) const {
      const OpenSslCall call;
      SSL_free(session);
    }
  };

  Cover cover;
  std::optional<PeerId> expected;
  std::optional<PeerId> shown;
  Digest dialler_secret{};  // what each side's records will be sealed with
  Digest listener_secret{};
  Digest pass_key{};
  Digest own_pass{};
  Gate may_answer;
  std::unique_ptr<SSL, Release> ssl;

  ~Handshake() {
    OPENSSL_cleanse(dialler_secret.data(), dialler_secret.size());
    OPENSSL_cleanse(listener_secret.data(), listener_secret.size());
  }

  bool good() const { return shown && (!expected || *expected == *shown); }

  static Handshake& of(const SSL* ssl) { return *static_cast<Handshake*>(SSL_get_app_data(ssl)); }

  // Stands in for the check of a certificate chain.
  static int judge(X509_STORE_CTX* store, void*) {
    void* ssl = X509_STORE_CTX_get_ex_data(store, SSL_get_ex_data_X509_STORE_CTX_idx());
    Handshake& handshake = of(static_cast<SSL*>(ssl));
    handshake.shown = id_of(X509_STORE_CTX_get0_cert(store));
    if (handshake.good()) return 1;
    X509_STORE_CTX_set_error(store, X509_V_ERR_APPLICATION_VERIFICATION);
    return 0;
  }

  static int add_pass(SSL* ssl, unsigned int, unsigned int, const unsigned char** pass,
                      std::size_t* size, X509*, std::size_t, int*, void*) {
    Handshake& handshake = of(ssl);
    std::array<unsigned char, SSL3_RANDOM_SIZE> random{};
    SSL_get_client_random(ssl, random.data(), random.size());
    handshake.own_pass = hmac_sha256(handshake.pass_key, std::as_bytes(std::span(random)));
    *pass = reinterpret_cast<const unsigned char*>(handshake.own_pass.data());
    *size = handshake.own_pass.size();
    return 1;
  }

  std::optional<std::uint64_t> valid_pass() const {
    const unsigned char* pass = nullptr;
    std::size_t size = 0;
    const bool has_one = SSL_client_hello_get0_ext(ssl.get(), pass_extension, &pass, &size) == 1;
    if (!has_one || size != sizeof(Digest)) return std::nullopt;
    const unsigned char* random = nullptr;
    const std::size_t random_size = SSL_client_hello_get0_random(ssl.get(), &random);
    const Digest right = hmac_sha256(pass_key, std::as_bytes(std::span(random, random_size)));
    if (CRYPTO_memcmp(pass, right.data(), size) != 0) return std::nullopt;
    return read_little_endian<std::uint64_t>(right);
  }

  // OpenSSL calls this before any public-key operation.
  static int check_pass(SSL* ssl, int* alert_to_send, void*) {
    const Handshake& handshake = of(ssl);
    if (!handshake.may_answer || handshake.may_answer(handshake.valid_pass())) {
      return SSL_CLIENT_HELLO_SUCCESS;
    }
    *alert_to_send = SSL_AD_ACCESS_DENIED;
    return SSL_CLIENT_HELLO_ERROR;
  }

  // The listener's choice among the dialler's protocols: its own or none.
  static int choose(SSL* ssl, const unsigned char** chosen, unsigned char* size,
                    const unsigned char* offered, unsigned int offered_size, void*) {
    const std::string_view all(reinterpret_cast<const char*>(offered), offered_size);
    if (all != protocol_of(of(ssl).cover)) return SSL_TLSEXT_ERR_ALERT_FATAL;
    *chosen = offered + 1;
    *size = offered[0];
    return SSL_TLSEXT_ERR_OK;
  }

  // OpenSSL tells secrets as lines of a log only: a name, the session and the secret, in
  // hexadecimal digits.
  static void hear(const SSL* ssl, const char* line) {
    const std::string_view text(line);
    const char* digits = line + text.rfind(' ') + 1;
    const auto keep = [&](std::string_view name, Digest& secret) {
      if (!text.starts_with(name)) return;
      std::size_t size = 0;
      auto* out = reinterpret_cast<unsigned char*>(secret.data());
      const int done = OPENSSL_hexstr2buf_ex(out, secret.size(), &size, digits, '\0');
      MOSHPIT_ASSERT(done == 1 && size == secret.size());
    };
    keep("CLIENT_TRAFFIC_SECRET_0 ", of(ssl).dialler_secret);
    keep("SERVER_TRAFFIC_SECRET_0 ", of(ssl).listener_secret);
  }
};

void TlsContext::Release::operator()(ssl_ctx_st* context) const {
  const OpenSslCall call;
  SSL_CTX_free(context);
}

TlsContext::TlsContext(const Identity& identity, Cover cover, ByteView secret)
    : cover_(cover), pass_key_(Hasher().add(as_bytes("handshake pass")).add(secret).digest()) {
  const OpenSslCall call;
  context_.reset(SSL_CTX_new(TLS_method()));
  SSL_CTX* context = context_.get();
  MOSHPIT_ASSERT(context);  // fails only without memory
  bool done = SSL_CTX_set_min_proto_version(context, TLS1_3_VERSION) == 1;
  done = done && SSL_CTX_set_ciphersuites(context, cipher_suites) == 1;
  done = done && SSL_CTX_set1_groups_list(context, "X25519") == 1;
  done = done && SSL_CTX_set1_sigalgs_list(context, "ed25519") == 1;
  done = done && SSL_CTX_set1_client_sigalgs_list(context, "ed25519") == 1;
  done = done && SSL_CTX_use_certificate(context, identity.certificate()) == 1;
  done = done && SSL_CTX_use_PrivateKey(context, identity.private_key()) == 1;
  done = done && SSL_CTX_set_num_tickets(context, 0) == 1;
  const std::string_view protocol = protocol_of(cover);
  done = done && SSL_CTX_set_alpn_protos(
                     context, reinterpret_cast<const unsigned char*>(protocol.data()),
                     static_cast<unsigned int>(protocol.size())) == 0;  // here 0 is success
  done = done && SSL_CTX_add_custom_ext(context, pass_extension, SSL_EXT_CLIENT_HELLO,
                                        TlsSession::Handshake::add_pass, nullptr, nullptr, nullptr,
                                        nullptr) == 1;
  MOSHPIT_ASSERT(done);
  SSL_CTX_set_client_hello_cb(context, TlsSession::Handshake::check_pass, nullptr);
  SSL_CTX_set_alpn_select_cb(context, TlsSession::Handshake::choose, nullptr);
  SSL_CTX_set_keylog_callback(context, TlsSession::Handshake::hear);
  SSL_CTX_set_options(context, SSL_OP_CIPHER_SERVER_PREFERENCE);
  SSL_CTX_set_session_cache_mode(context, SSL_SESS_CACHE_OFF);
  SSL_CTX_set_max_cert_list(context, certificate_limit);
  SSL_CTX_set_cert_verify_callback(context, TlsSession::Handshake::judge, nullptr);
  SSL_CTX_set_verify(context, SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT, nullptr);
}

TlsContext::TlsContext(const TlsContext& other)
    : context_(other.context_.get()), cover_(other.cover_), pass_key_(other.pass_key_) {
  SSL_CTX_up_ref(context_.get());
}

TlsSession::TlsSession(const TlsContext& context, TlsRole role, std::optional<PeerId> expected,
                       const std::string& joins)
    : cover_(context.cover_), role_(role), handshake_(std::make_unique<Handshake>()) {
  const OpenSslCall call;
  handshake_->cover = cover_;
  handshake_->expected = expected;
  handshake_->pass_key = context.pass_key_;
  handshake_->ssl.reset(SSL_new(context.context_.get()));
  SSL* ssl = handshake_->ssl.get();
  BIO* in = BIO_new(BIO_s_mem());
  BIO* out = BIO_new(BIO_s_mem());
  MOSHPIT_ASSERT(ssl && in && out);  // fails only without memory
  SSL_set_app_data(ssl, handshake_.get());
  SSL_set_bio(ssl, in, out);
  if (role == TlsRole::listener) {
    SSL_set_accept_state(ssl);
  } else {
    if (!joins.empty()) SSL_set_tlsext_host_name(ssl, joins.c_str());
    SSL_set_connect_state(ssl);
    shake_hands();
  }
}

TlsSession::TlsSession(TlsSession&& other) noexcept = default;
TlsSession& TlsSession::operator=(TlsSession&& other) noexcept = default;
TlsSession::~TlsSession() = default;

void TlsSession::ask_first(Gate may_answer) { handshake_->may_answer = std::move(may_answer); }

bool TlsSession::is_bare() const { return state_ == State::open && cover_ == Cover::plaintext; }

std::span<std::byte> TlsSession::room() {
  in_.drop(std::exchange(taken_, 0));
  return in_.grow(read_size);
}

void TlsSession::feed(std::size_t bytes) {
  in_.shrink(read_size - bytes);
  if (state_ == State::handshaking && bytes > 0) shake_hands();
  if (ended()) in_.clear();
}

std::size_t TlsSession::read(std::span<std::byte> room) {
  if (state_ != State::open) return 0;
  ByteView rest = in_.view().subspan(taken_);
  if (is_bare()) {
    const std::size_t size = std::min(room.size(), rest.size());
    std::copy_n(rest.begin(), size, room.begin());
    taken_ += size;
    return size;
  }
  const RecordReader::Read read = reader_->read(rest, room);
  taken_ = in_.size() - rest.size();
  if (read.came == RecordReader::Came::farewell) state_ = State::closed;
  if (read.came == RecordReader::Came::rubbish) fail("it sent an invalid TLS record");
  return read.size;
}

void TlsSession::shake_hands() {
  const OpenSslCall call;
  SSL* ssl = handshake_->ssl.get();
  move_into(SSL_get_rbio(ssl), in_);
  ERR_clear_error();
  const int returned = SSL_do_handshake(ssl);
  move_out_of(SSL_get_wbio(ssl), out_);
  if (returned == 1) return opened();
  explain_failure(returned);
}

// Who offers or chooses no protocol at all is no moshpit peer.
bool TlsSession::same_protocol() const {
  const unsigned char* name = nullptr;
  unsigned int size = 0;
  SSL_get0_alpn_selected(handshake_->ssl.get(), &name, &size);
  const std::string_view chosen(reinterpret_cast<const char*>(name), size);
  return chosen == protocol_of(cover_).substr(1);
}

void TlsSession::opened() {
  if (!same_protocol()) return fail(no_peer("it uses another protocol"));
  SSL* ssl = handshake_->ssl.get();
  peer_ = handshake_->shown;
  MOSHPIT_ASSERT(peer_ && handshake_->good());
  binding_.resize(binding_size);
  const int done = SSL_export_keying_material(
      ssl, reinterpret_cast<unsigned char*>(binding_.data()), binding_.size(), binding_label.data(),
      binding_label.size(), nullptr, 0, 0);
  MOSHPIT_ASSERT(done == 1);
  if (const char* name = SSL_get_servername(ssl, TLSEXT_NAMETYPE_host_name)) joins_ = name;
  take_keys();
  move_out_of(SSL_get_rbio(ssl), in_);  // it takes no byte beyond its own
  state_ = State::open;
  handshake_.reset();
}

void TlsSession::take_keys() {
  const SSL* ssl = handshake_->ssl.get();
  const int suite = SSL_CIPHER_get_cipher_nid(SSL_get_current_cipher(ssl));
  const EVP_CIPHER* cipher = EVP_get_cipherbynid(suite);
  const Digest* ours = &handshake_->dialler_secret;
  const Digest* theirs = &handshake_->listener_secret;
  MOSHPIT_ASSERT(*ours != Digest{} && *theirs != Digest{});  // or anybody would know them
  if (SSL_is_server(ssl) == 1) std::swap(ours, theirs);
  writer_ = std::make_unique<RecordWriter>(cipher, *ours);
  reader_ = std::make_unique<RecordReader>(cipher, *theirs);
}

void TlsSession::explain_failure(int returned) {
  const int problem = SSL_get_error(handshake_->ssl.get(), returned);
  if (problem == SSL_ERROR_WANT_READ) return;  // no failure: the rest has not come yet
  const auto error = ERR_peek_error();
  const char* reason = ERR_reason_error_string(error);
  ERR_clear_error();
  if (handshake_->shown && !handshake_->good()) {
    fail("another peer is there, " + handshake_->shown->brief() + " instead of " +
         handshake_->expected->brief() + ": the address is out of date");
  } else if (is_about_protocols(error)) {
    fail(covers_differ);
  } else if (ERR_GET_REASON(error) == SSL_R_TLSV1_ALERT_ACCESS_DENIED) {
    fail(
        "it does not recognize this peer's invite, and is refusing a flood of such connections; "
        "ask for a fresh invite",
        ErrorCause::unknown_invite);
  } else {
    fail(no_peer(reason ? reason : "it closed the connection"));
  }
}

void TlsSession::fail(std::string why, ErrorCause cause) {
  state_ = State::failed;
  failure_ = Error(ErrorCode::refused, std::move(why), cause);
}

// Reads nothing that read() changes.
void TlsSession::write(std::span<const ByteView> plaintext) {
  MOSHPIT_ASSERT(writer_ && cover_ == Cover::encrypted);
  writer_->write(plaintext, out_);
}

}  // namespace moshpit
