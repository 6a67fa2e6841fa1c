#include "net/tls_records.hpp"

#include <algorithm>
#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <optional>
#include <string_view>

#include "base/assert.hpp"
#include "net/openssl_call.hpp"

namespace moshpit {
namespace {

constexpr std::size_t header_size = 5;
constexpr std::size_t tag_size = 16;
constexpr std::size_t nonce_size = 12;

// What a record holds is said by its last byte. Outside, all look like data.
constexpr std::byte alert{21};
constexpr std::byte handshake{22};
constexpr std::byte data{23};
constexpr std::byte padding{0};  // may come behind that byte

// The only message of a handshake that comes behind it: a new key from here on, and no answer asked
// for.
constexpr std::array key_update{std::byte{24}, std::byte{0}, std::byte{0}, std::byte{1},
                                std::byte{0}};
constexpr std::byte close_notify{0};

unsigned char* raw(std::byte* bytes) { return reinterpret_cast<unsigned char*>(bytes); }
const unsigned char* raw(ByteView bytes) {
  return reinterpret_cast<const unsigned char*>(bytes.data());
}

std::array<std::byte, header_size> header_of(std::size_t sealed) {
  return {data, std::byte{3}, std::byte{3}, static_cast<std::byte>(sealed >> 8),
          static_cast<std::byte>(sealed)};
}

// With its header; nothing if no record begins so. Requires: a header is there.
std::optional<std::size_t> size_of_record(ByteView ciphertext) {
  const auto sealed = std::to_integer<std::size_t>(ciphertext[3]) << 8 |
                      std::to_integer<std::size_t>(ciphertext[4]);
  const bool sound = sealed > tag_size && sealed <= record_size + 1 + tag_size &&
                     same_bytes(ciphertext.first(header_size), header_of(sealed));
  return sound ? std::optional(header_size + sealed) : std::nullopt;
}

// HKDF-Expand-Label without a context. No more than a hash is ever needed, and that is one HMAC.
Digest expand(const Digest& secret, std::string_view label, std::size_t size) {
  constexpr std::string_view prefix = "tls13 ";
  Bytes info{std::byte{0}, static_cast<std::byte>(size),
             static_cast<std::byte>(prefix.size() + label.size())};
  append(info, as_bytes(prefix));
  append(info, as_bytes(label));
  append(info, std::array{std::byte{0}, std::byte{1}});
  return hmac_sha256(secret, info);
}

}  // namespace

void RecordKey::Release::operator()(evp_cipher_ctx_st* context) const {
  const OpenSslCall call;
  EVP_CIPHER_CTX_free(context);
}

RecordKey::RecordKey(Use use, const evp_cipher_st* cipher, const Digest& secret)
    : context_(EVP_CIPHER_CTX_new()), secret_(secret) {
  const OpenSslCall call;
  const int seals = use == Use::seal ? 1 : 0;
  const bool done =
      context_ && EVP_CipherInit_ex(context_.get(), cipher, nullptr, nullptr, nullptr, seals) == 1;
  MOSHPIT_ASSERT(done);  // fails only without memory
  derive();
}

RecordKey::~RecordKey() { OPENSSL_cleanse(secret_.data(), secret_.size()); }

void RecordKey::derive() {
  const auto size = static_cast<std::size_t>(EVP_CIPHER_CTX_get_key_length(context_.get()));
  Digest key = expand(secret_, "key", size);
  nonces_ = expand(secret_, "iv", nonce_size);
  const int done = EVP_CipherInit_ex(context_.get(), nullptr, nullptr, raw(key), nullptr, -1);
  OPENSSL_cleanse(key.data(), key.size());
  MOSHPIT_ASSERT(done == 1);
  used_ = 0;
}

void RecordKey::renew() {
  secret_ = expand(secret_, "traffic upd", secret_.size());
  derive();
}

void RecordKey::begin(ByteView header) {
  std::array<std::byte, nonce_size> nonce;
  std::copy_n(nonces_.begin(), nonce_size, nonce.begin());
  for (std::size_t i = 0; i < sizeof used_; ++i) {
    nonce[nonce_size - 1 - i] ^= static_cast<std::byte>(used_ >> (8 * i));
  }
  ++used_;
  EVP_CIPHER_CTX* context = context_.get();
  int size = 0;
  bool done = EVP_CipherInit_ex(context, nullptr, nullptr, nullptr, raw(nonce), -1) == 1;
  done = done && EVP_CipherUpdate(context, nullptr, &size, raw(header),
                                  static_cast<int>(header.size())) == 1;
  MOSHPIT_ASSERT(done);
}

void RecordKey::apply(ByteView in, std::byte* out) {
  int size = 0;
  const int done =
      EVP_CipherUpdate(context_.get(), raw(out), &size, raw(in), static_cast<int>(in.size()));
  MOSHPIT_ASSERT(done == 1);
}

void RecordKey::make_tag(std::span<std::byte> tag) {
  int size = 0;
  bool done = EVP_CipherFinal_ex(context_.get(), raw(tag.data()), &size) == 1;
  done = done && EVP_CIPHER_CTX_ctrl(context_.get(), EVP_CTRL_AEAD_GET_TAG,
                                     static_cast<int>(tag.size()), tag.data()) == 1;
  MOSHPIT_ASSERT(done);
}

bool RecordKey::accepts(ByteView tag) {
  std::array<std::byte, tag_size> expected;
  std::ranges::copy(tag, expected.begin());
  int size = 0;
  return EVP_CIPHER_CTX_ctrl(context_.get(), EVP_CTRL_AEAD_SET_TAG, tag_size, expected.data()) ==
             1 &&
         EVP_CipherFinal_ex(context_.get(), raw(expected.data()), &size) == 1;
}

void RecordWriter::write(std::span<const ByteView> pieces, Buffer& out) {
  std::size_t left = 0;
  for (const ByteView piece : pieces) left += piece.size();
  std::size_t room = 0;  // in the record that has begun
  for (ByteView piece : pieces) {
    while (!piece.empty()) {
      if (room == 0) begin(room = std::min(left, record_size), out);
      const ByteView part = piece.first(std::min(room, piece.size()));
      add(part, out);
      piece = piece.subspan(part.size());
      left -= part.size();
      room -= part.size();
      if (room == 0) end(data, out);
    }
  }
}

void RecordWriter::renew_key(Buffer& out) {
  const auto header = header_of(key_update.size() + 1 + tag_size);
  out.append(header);
  key_.begin(header);
  add(key_update, out);
  end(handshake, out);
  key_.renew();
}

void RecordWriter::begin(std::size_t size, Buffer& out) {
  if (key_.used() >= renewed_after_) renew_key(out);
  const auto header = header_of(size + 1 + tag_size);
  out.append(header);
  key_.begin(header);
}

void RecordWriter::end(std::byte type, Buffer& out) {
  add(ByteView(&type, 1), out);
  key_.make_tag(out.grow(tag_size));
}

RecordReader::Read RecordReader::read(ByteView& ciphertext, std::span<std::byte> room) {
  Read read{Came::data};
  while (read.came == Came::data && read.size == 0) {  // also behind a record without content
    if (!unread_.empty()) return hand_out(room);
    if (ciphertext.size() < header_size) return {Came::nothing};
    const auto size = size_of_record(ciphertext);
    if (!size) return {Came::rubbish};
    if (ciphertext.size() < *size) return {Came::nothing};
    read = open(ciphertext.first(*size), room);
    ciphertext = ciphertext.subspan(*size);
  }
  return read;
}

// Until its tag is checked nobody looks at what it says.
RecordReader::Read RecordReader::open(ByteView record, std::span<std::byte> room) {
  const ByteView sealed = record.subspan(header_size, record.size() - header_size - tag_size);
  const bool fits = sealed.size() <= room.size();
  std::byte* inside = fits ? room.data() : opened_.data();
  key_.begin(record.first(header_size));
  key_.apply(sealed, inside);
  if (!key_.accepts(record.last(tag_size))) return {Came::rubbish};
  ByteView content(inside, sealed.size());
  while (!content.empty() && content.back() == padding) content = content.first(content.size() - 1);
  if (content.empty()) return {Came::rubbish};
  const std::byte type = content.back();
  content = content.first(content.size() - 1);
  if (type != data) return obey(type, content);
  if (fits) return {Came::data, content.size()};
  unread_ = content;
  return hand_out(room);
}

RecordReader::Read RecordReader::obey(std::byte type, ByteView content) {
  if (type == alert && !content.empty() && content.back() == close_notify) return {Came::farewell};
  if (type != handshake || !same_bytes(content, key_update)) return {Came::rubbish};
  key_.renew();
  return {Came::data};
}

RecordReader::Read RecordReader::hand_out(std::span<std::byte> room) {
  const std::size_t size = std::min(room.size(), unread_.size());
  std::copy_n(unread_.begin(), size, room.begin());
  unread_ = unread_.subspan(size);
  return {Came::data, size};
}

}  // namespace moshpit
